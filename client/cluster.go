package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/kvorum/kvorum/client/wire"
)

// Operation looks up the result of the write that used an idempotency key. ErrNotFound does not
// mean that the write was not applied: the write may still be in flight, or the servers may have
// forgotten the idempotency key. The option IdempotencyKey says how long they remember it.
func (c *Client) Operation(ctx context.Context, idempotencyKey string) (wire.IdempotencyResult, error) {
	const name = "look up operation"
	if e := checkIdempotencyKey(name, idempotencyKey, idempotencyKey); e != nil {
		return wire.IdempotencyResult{}, e
	}
	var operation wire.IdempotencyResult
	r := &request{
		operation: name,
		key:       idempotencyKey,
		method:    http.MethodGet,
		path:      "/v1/operations/" + EscapeKey(idempotencyKey),
	}
	return operation, c.call(ctx, r, nil, &operation)
}

// InitCluster creates a cluster from the nodes that were started with --join. If the cluster
// already exists, InitCluster returns it, so the call is safe to repeat. It returns ErrUnavailable
// while a node that is listed in --join is missing.
func (c *Client) InitCluster(ctx context.Context) (wire.InitReply, error) {
	var reply wire.InitReply
	r := &request{
		operation:  "cluster init",
		method:     http.MethodPost,
		path:       "/v1/cluster/init",
		write:      true,
		repeatable: true,
	}
	return reply, c.call(ctx, r, nil, &reply)
}

// ClusterStatus gives the state of all shards and replicas as one node sees it.
func (c *Client) ClusterStatus(ctx context.Context) (wire.ClusterStatus, error) {
	var status wire.ClusterStatus
	r := &request{operation: "cluster status", method: http.MethodGet, path: "/v1/cluster", localView: true}
	return status, c.call(ctx, r, nil, &status)
}

// Table gives the slot table.
func (c *Client) Table(ctx context.Context) (wire.Table, error) {
	var table wire.Table
	r := &request{operation: "slot table", method: http.MethodGet, path: "/v1/cluster/table", localView: true}
	return table, c.call(ctx, r, nil, &table)
}

// TransferLeader transfers a shard's leadership to a node, or to any voter that is up if to is "".
func (c *Client) TransferLeader(ctx context.Context, shard wire.Shard, to string) (wire.TransferReply, error) {
	var reply wire.TransferReply
	return reply, c.call(ctx, shardRequest("transfer the leader of", shard, "transfer-leader"),
		wire.TransferRequest{To: to}, &reply)
}

// ChangeSettings changes the cluster settings that are not nil in change, and returns all settings.
// The cluster then moves replicas and leaders automatically; see Plan. To read the current
// settings, call Table.
func (c *Client) ChangeSettings(ctx context.Context, change wire.SettingsChange) (wire.Settings, error) {
	var reply wire.Settings
	r := &request{operation: "change settings", method: http.MethodPost, path: "/v1/cluster/settings", write: true}
	return reply, c.call(ctx, r, change, &reply)
}

// Plan returns where the replicas are, and which moves of replicas and leaders the cluster will
// make automatically.
func (c *Client) Plan(ctx context.Context) (wire.PlacementPlan, error) {
	var plan wire.PlacementPlan
	r := &request{operation: "cluster plan", method: http.MethodGet, path: "/v1/cluster/plan", localView: true}
	return plan, c.call(ctx, r, nil, &plan)
}

// SplitShard starts splitting a shard in two. The split continues in the background, and Table
// lists it until it is finished.
func (c *Client) SplitShard(ctx context.Context, shard wire.Shard) (wire.SplitReply, error) {
	return c.SplitShardBy(ctx, shard, "")
}

// SplitShardBy is like SplitShard, but hands about half of the shard's data or load to the new
// shard. If no split can achieve that, it returns ErrConflict with the reason.
func (c *Client) SplitShardBy(ctx context.Context, shard wire.Shard, by wire.SplitBy) (wire.SplitReply, error) {
	var reply wire.SplitReply
	r := shardRequest("split", shard, "split")
	if by != "" {
		r.query = "by=" + url.QueryEscape(string(by))
	}
	return reply, c.call(ctx, r, nil, &reply)
}

// DrainNode makes the cluster move all replicas and leaders off a node. With cancel, it allows the
// node to have replicas again.
func (c *Client) DrainNode(ctx context.Context, node string, cancel bool) (wire.Node, error) {
	var reply wire.Node
	r := &request{
		operation: "drain node",
		key:       node,
		method:    http.MethodPost,
		path:      "/v1/cluster/nodes/" + EscapeKey(node) + "/drain",
		write:     true,
	}
	return reply, c.call(ctx, r, wire.DrainRequest{Cancel: cancel}, &reply)
}

// RemoveNode permanently removes a node from the cluster. The node must be drained and have no
// replicas left.
func (c *Client) RemoveNode(ctx context.Context, node string) (wire.Node, error) {
	var reply wire.Node
	r := &request{
		operation: "remove node",
		key:       node,
		method:    http.MethodDelete,
		path:      "/v1/cluster/nodes/" + EscapeKey(node),
		write:     true,
	}
	return reply, c.call(ctx, r, nil, &reply)
}

// Snapshot makes every voter of a shard take a snapshot now.
func (c *Client) Snapshot(ctx context.Context, shard wire.Shard) (wire.SnapshotReply, error) {
	var reply wire.SnapshotReply
	return reply, c.call(ctx, shardRequest("snapshot", shard, "snapshot"), nil, &reply)
}

// Health runs one health check on one configured endpoint, without retries. check is "live",
// "ready", "replicated" or "leader". Health returns nil if the check passes.
func (c *Client) Health(ctx context.Context, check string) error {
	switch check {
	case "live", "ready", "replicated", "leader":
	default:
		return refuse("health", check, wire.CodeInvalidRequest, "want live, ready, replicated or leader")
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	ctx, release := c.lifetime.bind(ctx)
	defer release()
	r := &request{operation: "health", key: check, method: http.MethodGet, path: "/v1/health/" + check}
	_, failure := c.sender.attempt(ctx, r, c.routes.endpoints[c.routes.preferred.Load()])
	if failure != nil {
		failure.Attempts = 1
		return failure
	}
	return nil
}

func shardRequest(name string, shard wire.Shard, verb string) *request {
	id := strconv.FormatUint(uint64(shard), 10)
	return &request{
		operation: name,
		key:       "shard " + id,
		method:    http.MethodPost,
		path:      "/v1/cluster/shards/" + id + "/" + verb,
		write:     true,
	}
}

// call sends r and decodes the JSON reply into out. If in is not nil, it is sent as the JSON body.
func (c *Client) call(ctx context.Context, r *request, in, out any) error {
	if in != nil {
		body, err := json.Marshal(in)
		if err != nil {
			return fmt.Errorf("%s: %w", r.operation, err)
		}
		r.body = body
		r.header = append(r.header, [2]string{"Content-Type", "application/json"})
	}
	reply, failure := c.do(ctx, r)
	if failure != nil {
		return failure
	}
	if err := json.Unmarshal(reply.body, out); err != nil {
		return &Error{
			Operation: r.operation,
			Key:       r.key,
			Outcome:   wire.Applied,
			Status:    reply.status,
			Detail:    "the reply is not what was expected",
			Err:       err,
		}
	}
	return nil
}

// Tokens lists the tokens of the API, without their secret parts.
func (c *Client) Tokens(ctx context.Context) ([]wire.Token, error) {
	var reply wire.Tokens
	err := c.call(ctx, &request{operation: "list tokens", method: http.MethodGet, path: "/v1/tokens"}, nil, &reply)
	return reply.Tokens, err
}

// CreateToken creates a token. The reply is the only opportunity to get the token's secret.
func (c *Client) CreateToken(
	ctx context.Context, name string, permissions wire.Permissions,
) (wire.CreatedToken, error) {
	var reply wire.CreatedToken
	r := &request{operation: "create token", key: name, method: http.MethodPost, path: "/v1/tokens", write: true}
	return reply, c.call(ctx, r, wire.CreateToken{Name: name, Permissions: permissions}, &reply)
}

// RevokeToken permanently invalidates a token.
func (c *Client) RevokeToken(ctx context.Context, name string) (wire.Token, error) {
	var reply wire.Token
	r := &request{
		operation:  "revoke token",
		key:        name,
		method:     http.MethodDelete,
		path:       "/v1/tokens/" + url.PathEscape(name),
		write:      true,
		repeatable: true,
	}
	return reply, c.call(ctx, r, nil, &reply)
}
