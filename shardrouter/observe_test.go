package shardrouter

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"testing"

	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// answeringNode is a node that answers each request of a router with what reply returns.
func answeringNode(t *testing.T, on *memnet.Network, name string, reply func() any) wire.Member {
	t.Helper()
	l, err := on.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := peer.Serve(l, func() peer.Identity { return peer.Identity{Cluster: "c", Node: name} }, nil, slog.New(slog.DiscardHandler))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(reply()) })}
	go func() { _ = server.Serve(port.API()) }()
	t.Cleanup(func() { _, _ = server.Close(), port.Close() })
	return wire.Member{ID: name, PeerAddress: l.Addr().String()}
}

func routerAndTable(on *memnet.Network) (*Router, wire.Table) {
	return New(Config{Self: peer.Identity{Cluster: "c", Node: "router"}, Dial: on.Dial}),
		wire.Table{Cluster: "c", Version: 1, SlotFunction: "last-byte", ShardCount: 1, Slots: make([]uint32, store.SlotCount)}
}

// TestSplitThatEndsDuringALookLosesNoMember: a node makes its replica of the new shard just after
// its report. Found by seed 6985.
func TestSplitThatEndsDuringALookLosesNoMember(t *testing.T) {
	var memory memnet.Network
	r, table := routerAndTable(&memory)
	n3 := answeringNode(t, &memory, "n3", func() any {
		ended := r.routing().table
		ended.Version, ended.Splits = 2, nil
		r.install(ended)
		return wire.NodeReport{Joined: true, Has: map[uint32]string{0: "n3"}}
	})
	table.Nodes, table.Splits = []wire.Node{{Name: "n3", PeerAddress: n3.PeerAddress}}, []wire.Split{{Shard: 0, NewShard: 1}}
	r.install(table)
	if o := r.observe(t.Context()); o.reports["n3"] == nil || o.isLost(1, "n3") {
		t.Errorf("the node has reported %+v; lost: %t", o.reports["n3"], o.isLost(1, "n3"))
	}
}

// TestStatusShowsTheMembersThatTheLeaderNames, not those of a replica that was out of date. Found
// by seed 6896.
func TestStatusShowsTheMembersThatTheLeaderNames(t *testing.T) {
	var memory memnet.Network
	r, table := routerAndTable(&memory)
	var leader wire.Member
	leader = answeringNode(t, &memory, "n2", func() any {
		return wire.NodeStatus{Cluster: "c", Node: "n2", Role: "leader", Members: []wire.Member{leader}}
	})
	table.Shards = map[uint32][]wire.Member{0: {leader}}
	r.install(table)
	r.learnMembers(wire.NodeStatus{Cluster: "c", Role: "follower", Members: []wire.Member{{ID: "removed", PeerAddress: "127.0.0.1:1"}, leader}})
	if status := r.shardStatus(t.Context(), 0); status.Leader != "n2" || len(status.Replicas) != 1 {
		t.Errorf("got %+v", status)
	}
}
