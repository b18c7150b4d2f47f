package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/wire"
)

// shardMembers changes the members of a shard through the API between nodes, without TLS, in the
// steps of a move. No public call gives a shard more than three voters.
type shardMembers struct {
	client *http.Client
	shard  uint32
	nodes  []string
}

// The changes in a POST to /v1/shard/members.
const (
	addLearner = 1
	promote    = 2
)

// addVoters returns when each of the nodes has a voter of the shard, or with the last error when
// ctx ends.
func addVoters(ctx context.Context, shard uint32, nodes []string) error {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		var plain *peer.Security
		conn, _, err := plain.Dial(ctx, peer.Identity{Cluster: "sim", Node: "router-administrator"}, peer.API, peer.Target{Address: address})
		return conn, err
	}
	m := shardMembers{&http.Client{Transport: &http.Transport{DialContext: dial}, Timeout: 500 * time.Millisecond}, shard, nodes}
	for {
		if done, err := m.step(ctx); done || ctx.Err() != nil {
			return err
		}
		time.Sleep(150 * time.Millisecond)
	}
}

// step takes the next step for the first node that does not vote.
func (m shardMembers) step(ctx context.Context) (done bool, err error) {
	var leader wire.NodeStatus
	if !slices.ContainsFunc(m.nodes, func(node string) bool {
		leader = wire.NodeStatus{}
		return m.call(ctx, node, "GET", "/v1/shard/status", nil, &leader) == nil && leader.Role == "leader" && leader.Ready
	}) {
		return false, fmt.Errorf("shard %d has no leader", m.shard)
	}
	for _, node := range m.nodes {
		if !slices.ContainsFunc(leader.Configuration.Voters, func(id string) bool { return nodeOf(id) == node }) {
			return false, m.advance(ctx, leader, node)
		}
	}
	return true, nil
}

func (m shardMembers) advance(ctx context.Context, leader wire.NodeStatus, node string) error {
	members := leader.Configuration
	change := func(kind int, id string) error {
		return m.call(ctx, leader.Node, "POST", "/v1/shard/members", map[string]any{"change": kind, "id": id, "configuration": members.Index}, new(any))
	}
	if i := slices.IndexFunc(members.Learners, func(id string) bool { return nodeOf(id) == node }); i >= 0 {
		var learner wire.NodeStatus
		if err := m.call(ctx, node, "GET", "/v1/shard/status", nil, &learner); err != nil || !learner.Ready {
			return err
		}
		return change(promote, members.Learners[i])
	}
	replica := wire.NewReplica{Shard: m.shard, Configuration: members.Index}
	for _, id := range members.Voters {
		replica.Members = append(replica.Members, wire.Member{ID: id, PeerAddress: nodeOf(id) + ":7080", APIAddress: nodeOf(id) + ":8080"})
	}
	if err := m.call(ctx, node, "POST", wire.PathNewReplica, replica, &replica); err != nil {
		return err
	}
	return change(addLearner, replica.ID)
}

func nodeOf(replica string) string {
	node, _, _ := strings.Cut(replica, "~")
	return node
}

func (m shardMembers) call(ctx context.Context, node, method, path string, request, reply any) error {
	var body bytes.Buffer
	if request != nil {
		if err := json.NewEncoder(&body).Encode(request); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+node+":7080"+path, &body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if path != wire.PathNewReplica {
		req.Header.Set(wire.HeaderShard, fmt.Sprint(m.shard))
	}
	res, err := m.client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s at %s: %s", method, path, node, res.Status)
	}
	return json.NewDecoder(res.Body).Decode(reply)
}
