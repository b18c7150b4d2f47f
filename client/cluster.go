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

// Operation looks up what became of a write under an idempotency key. ErrNotFound does not mean
// that the write was not applied: it may still be on its way, or its key may be forgotten, after
// ten minutes at the earliest.
func (c *Client) Operation(ctx context.Context, idempotencyKey string) (wire.IdempotencyResult, error) {
	const name = "look up operation"
	if e := checkIdempotencyKey(name, idempotencyKey, idempotencyKey); e != nil {
		return wire.IdempotencyResult{}, e
	}
	var operation wire.IdempotencyResult
	r := &request{operation: name, key: idempotencyKey, method: http.MethodGet, path: "/v1/operations/" + EscapeKey(idempotencyKey)}
	return operation, c.call(ctx, r, nil, &operation)
}

// InitCluster creates the cluster of nodes that were started with --join, or returns the one that
// is there. It is safe to repeat. The error is ErrUnavailable while a node of --join is missing.
func (c *Client) InitCluster(ctx context.Context) (wire.InitReply, error) {
	var reply wire.InitReply
	r := &request{operation: "cluster init", method: http.MethodPost, path: "/v1/cluster/init", write: true, repeatable: true}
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
	return reply, c.call(ctx, shardRequest("transfer the leader of", shard, "transfer-leader"), wire.TransferRequest{To: to}, &reply)
}

// ChangeSettings changes those settings of the cluster that are not nil, and returns all of them.
// Replicas and leaders then move by themselves: see Plan. Table has the present settings.
func (c *Client) ChangeSettings(ctx context.Context, change wire.SettingsChange) (wire.Settings, error) {
	var reply wire.Settings
	r := &request{operation: "change settings", method: http.MethodPost, path: "/v1/cluster/settings", write: true}
	return reply, c.call(ctx, r, change, &reply)
}

// Plan says where replicas are, and how they and leaders will move by themselves.
func (c *Client) Plan(ctx context.Context) (wire.PlacementPlan, error) {
	var plan wire.PlacementPlan
	r := &request{operation: "cluster plan", method: http.MethodGet, path: "/v1/cluster/plan", localView: true}
	return plan, c.call(ctx, r, nil, &plan)
}

// SplitShard begins to split a shard in two. The split goes on by itself: Table lists it until it
// is finished.
func (c *Client) SplitShard(ctx context.Context, shard wire.Shard) (wire.SplitReply, error) {
	return c.SplitShardBy(ctx, shard, "")
}

// SplitShardBy is SplitShard that hands over about half of the shard's data or load. ErrConflict:
// no split would do that, and the error says why.
func (c *Client) SplitShardBy(ctx context.Context, shard wire.Shard, by wire.SplitBy) (wire.SplitReply, error) {
	var reply wire.SplitReply
	r := shardRequest("split", shard, "split")
	if by != "" {
		r.query = "by=" + url.QueryEscape(string(by))
	}
	return reply, c.call(ctx, r, nil, &reply)
}

// DrainNode lets the replicas and leaders of a node move to others, or lets it have some again.
func (c *Client) DrainNode(ctx context.Context, node string, cancel bool) (wire.Node, error) {
	var reply wire.Node
	r := &request{operation: "drain node", key: node, method: http.MethodPost, path: "/v1/cluster/nodes/" + EscapeKey(node) + "/drain", write: true}
	return reply, c.call(ctx, r, wire.DrainRequest{Cancel: cancel}, &reply)
}

// RemoveNode removes a node from the cluster for good. It must be drained, and have no replicas.
func (c *Client) RemoveNode(ctx context.Context, node string) (wire.Node, error) {
	var reply wire.Node
	r := &request{operation: "remove node", key: node, method: http.MethodDelete, path: "/v1/cluster/nodes/" + EscapeKey(node), write: true}
	return reply, c.call(ctx, r, nil, &reply)
}

// Snapshot makes every voter of a shard take a snapshot now.
func (c *Client) Snapshot(ctx context.Context, shard wire.Shard) (wire.SnapshotReply, error) {
	var reply wire.SnapshotReply
	return reply, c.call(ctx, shardRequest("snapshot", shard, "snapshot"), nil, &reply)
}

// Health asks one endpoint once whether it is "live", "ready", "replicated" or "leader". nil means
// yes.
func (c *Client) Health(ctx context.Context, check string) error {
	switch check {
	case "live", "ready", "replicated", "leader":
	default:
		return refuse("health", check, wire.CodeInvalidRequest, "want live, ready, replicated or leader")
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	r := &request{operation: "health", key: check, method: http.MethodGet, path: "/v1/health/" + check}
	_, failure := c.sender.attempt(ctx, r, c.routes.candidates(ctx, r)[0])
	if failure != nil {
		failure.Attempts = 1
		return failure
	}
	return nil
}

func shardRequest(name string, shard wire.Shard, verb string) *request {
	id := strconv.FormatUint(uint64(shard), 10)
	return &request{operation: name, key: "shard " + id, method: http.MethodPost, path: "/v1/cluster/shards/" + id + "/" + verb, write: true}
}

// call sends r, with in as its JSON body if it is not nil, and decodes the reply into out.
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
		return &Error{Operation: r.operation, Key: r.key, Outcome: wire.Applied, Status: reply.status, Detail: "the reply is not what was expected", Err: err}
	}
	return nil
}

// Tokens lists the tokens of the API, without their secret parts.
func (c *Client) Tokens(ctx context.Context) ([]wire.Token, error) {
	var reply wire.Tokens
	err := c.call(ctx, &request{operation: "list tokens", method: http.MethodGet, path: "/v1/tokens"}, nil, &reply)
	return reply.Tokens, err
}

// CreateToken creates a token. Its secret part is in the reply only.
func (c *Client) CreateToken(ctx context.Context, name string, permissions wire.Permissions) (wire.CreatedToken, error) {
	var reply wire.CreatedToken
	r := &request{operation: "create token", key: name, method: http.MethodPost, path: "/v1/tokens", write: true}
	return reply, c.call(ctx, r, wire.CreateToken{Name: name, Permissions: permissions}, &reply)
}

// RevokeToken makes a token invalid for good.
func (c *Client) RevokeToken(ctx context.Context, name string) (wire.Token, error) {
	var reply wire.Token
	r := &request{operation: "revoke token", key: name, method: http.MethodDelete, path: "/v1/tokens/" + url.PathEscape(name), write: true, repeatable: true}
	return reply, c.call(ctx, r, nil, &reply)
}
