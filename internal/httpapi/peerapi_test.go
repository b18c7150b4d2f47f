package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/rpc"
)

// askPeer sends a request to one node's peer port, as another node would.
func askPeer(t *testing.T, n devNode, method, path string, body []byte) reply {
	t.Helper()
	self := peer.Identity{Cluster: "test", Node: "router-strict"}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, _, err := (*peer.Security)(nil).Dial(ctx, self, peer.API, peer.Target{
			Address: n.PeerAddress(),
			Shard:   n.Controller().Shard(),
			Node:    n.Controller().Node(),
		})
		return conn, err
	}}
	defer transport.CloseIdleConnections()
	req, err := http.NewRequest(method, "http://peer"+path, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if path != "/v1/shard/table" { // this one is for the node
		req.Header.Set(wire.HeaderShard, fmt.Sprint(n.Controller().Shard()))
	}
	response, err := transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply{response.StatusCode, response.Header, text}
}

// TestReplicaAnswersForItselfOnly: on the peer port a replica refuses requests for other shards
// instead of forwarding them.
func TestReplicaAnswersForItselfOnly(t *testing.T) {
	c := sharedCluster(t)
	leader, follower := c.leader(t, 1), c.follower(t, 1)
	c.put(t, c.front(), "strict/a", "v")
	c.put(t, c.front(), "strict/b", "v") // shard 2

	peers := rpc.NewClient(rpc.ClientConfig{
		Self:   peer.Identity{Cluster: "test", Node: "router-strict"},
		Budget: budget.New(8 << 20),
	})
	defer peers.Close()
	at := func(n devNode) kv.Replica { return peers.Replica(1, n.Controller().Node(), n.PeerAddress()).Replica }
	own, other := []byte("strict/a"), []byte("strict/b")
	misdirected := func(_ any, err error) (hint string) {
		t.Helper()
		if !errors.Is(err, &wire.Error{Code: wire.CodeMisdirected}) {
			t.Fatalf("got %v", err)
		}
		return wire.AsError(err).Leader
	}
	for _, n := range []devNode{leader, follower} {
		r, err := at(n).Execute(t.Context(), &kv.Request{Key: own})
		if string(r.Value) != "v" || r.Receipt.Node != n.Controller().Node() {
			t.Errorf("own key: %+v, %v", r, err)
		}
		misdirected(at(n).Execute(t.Context(), &kv.Request{Key: other}))
		misdirected(at(n).Execute(t.Context(), &kv.Request{Key: other, Consistency: wire.Stale}))
		wantStatus(t, askPeer(t, n, "GET", "/v1/kv", nil), 404, wire.NotApplied)
		wantStatus(t, askPeer(t, n, "POST", "/v1/shard/status", nil), 405, wire.NotApplied)
	}
	misdirected(at(leader).Execute(t.Context(), &kv.Request{Operation: kv.Put, Key: other}))

	put := &kv.Request{Operation: kv.Put, Key: own}
	hint := misdirected(at(follower).ExecuteBatch(t.Context(), []*kv.Request{put}, kv.BatchOptions{}))
	single := misdirected(at(follower).Execute(t.Context(), put))
	if single != hint || hint != leader.Controller().Node() {
		t.Errorf("the hints of a follower are %q and %q, the leader is %s", single, hint, leader.Controller().Node())
	}
	wantStatus(t, askPeer(t, follower, "POST", "/v1/shard/transfer-leader", nil), http.StatusMisdirectedRequest,
		wire.NotApplied)
	wantStatus(t, askPeer(t, leader, "POST", "/v1/shard/register", []byte(`{"shard":1,"members":[{"id":"x"}]}`)),
		http.StatusMisdirectedRequest, wire.NotApplied)
	if got := c.get(t, c.front(), "strict/a"); string(got.body) != "v" {
		t.Errorf("a refused write took effect: %q", got.body)
	}

	// Lines of the listing are only this shard's, and the batch's results say which keys are not.
	r := askPeer(t, follower, "POST", "/v1/shard/scan",
		[]byte(`{"prefix":"c3RyaWN0Lw==","limit":9,"consistency":"linearizable"}`))
	// the header, one row of "strict/", the end
	if lines := bytes.Count(r.body, []byte("\n")); r.status != 200 || lines != 3 {
		t.Errorf("rows of one shard: %d lines: %s", lines, r.body)
	}
	results, err := at(leader).ExecuteBatch(t.Context(), []*kv.Request{
		{Operation: kv.Put, Key: other},
		{Key: other},
	}, kv.BatchOptions{})
	if err != nil || !results.Incomplete() {
		t.Fatal("the batch is not incomplete:", err)
	}
	defer results.Close()
	misdirected(results.Next())
	misdirected(results.Next())

	// Any node passes the table on.
	var table wire.Table
	if r := askPeer(t, follower, "GET", "/v1/shard/table", nil); json.Unmarshal(r.body, &table) != nil ||
		table.Version == 0 {
		t.Errorf("the table at shard 1: %d %.200s", r.status, r.body)
	}
}
