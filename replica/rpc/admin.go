package rpc

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

const (
	pathStatus       = "/v1/shard/status"
	pathLeader       = "/v1/shard/leader"
	pathMembers      = "/v1/shard/members"
	pathSnapshot     = "/v1/shard/snapshot"
	pathTransfer     = "/v1/shard/transfer-leader"
	pathTable        = "/v1/shard/table"
	pathConfirmed    = "/v1/shard/table/confirmed"
	pathRegister     = "/v1/shard/register"
	pathChangeNode   = "/v1/shard/change-node"
	pathTokens       = "/v1/shard/tokens"
	pathSizes        = "/v1/shard/sizes"
	pathLoads        = "/v1/shard/loads"
	pathPrepareSplit = "/v1/shard/prepare-split"
	pathSettings     = "/v1/shard/settings"
)

// splitPaths returns the path for each command of a split. The path determines the kind of command,
// so a peer cannot use these calls to propose any other command.
func splitPaths() map[store.CommandKind]string {
	return map[store.CommandKind]string{
		store.CommandPlanSplit:    "/v1/shard/plan-split",
		store.CommandAdvanceSplit: "/v1/shard/advance-split",
		store.CommandSplit:        "/v1/shard/split",
		store.CommandReleaseSplit: "/v1/shard/release-part",

		store.CommandPlanAutomaticSplit: "/v1/shard/plan-automatic-split",
	}
}

func (s *replicaServer) adminRoutes() {
	handleGet(s, pathStatus, "status", s.admin.Status)
	handleGet(s, pathMembers, "members", s.admin.CommittedMembers)
	handleGet(s, pathConfirmed, "table", s.admin.ConfirmedTable)
	handlePoll(s, pathLeader, "leader", s.admin.WaitLeader)
	handlePoll(s, pathTable, "table", s.admin.Table)
	handleChange(s, pathMembers, "members", s.admin.ChangeMember)
	handleChange(s, pathRegister, "register", s.admin.Register)
	handleChange(s, pathChangeNode, "node", s.admin.ChangeNode)
	handleChange(s, pathTokens, "token", s.admin.ChangeToken)
	handlePost(s, pathSettings, "settings", s.admin.ChangeSettings)
	handleGet(s, pathSizes, "split", s.admin.Sizes)
	handlePost(s, pathLoads, "split", s.admin.Loads)
	handleChange(s, pathPrepareSplit, "split", s.admin.PrepareSplit)
	handlePost(s, pathSnapshot, "snapshot", func(ctx context.Context, _ struct{}) (snapshotReply, error) {
		index, err := s.admin.Snapshot(ctx)
		return snapshotReply{index}, err
	})
	handlePost(s, pathTransfer, "transfer",
		func(ctx context.Context, body wire.TransferRequest) (wire.TransferReply, error) {
			return s.admin.Transfer(ctx, body.To)
		})
	for _, kind := range slices.Sorted(maps.Keys(splitPaths())) {
		handlePost(s, splitPaths()[kind], "split", func(ctx context.Context, split store.Split) (store.Split, error) {
			return s.admin.ChangeSplit(ctx, kind, split)
		})
	}
}

// handlePoll adds the route of a long poll, which may take longer than the request timeout.
func handlePoll[Out any](
	s *replicaServer, path, operation string, poll func(context.Context, uint64, time.Duration) (Out, error),
) {
	s.handle(http.MethodGet, path, operation, func(w http.ResponseWriter, req *http.Request) error {
		after, wait, err := parsePollQuery(req, "the "+operation)
		if err != nil {
			return err
		}
		out, err := poll(req.Context(), after, wait)
		return httpio.ReplyJSON(w, out, err)
	})
}

func pollQuery(after uint64, wait time.Duration) string {
	return fmt.Sprintf("?after=%d&wait=%s", after, wait)
}

func (c adminClient) Status(ctx context.Context) (wire.NodeStatus, error) {
	return callJSON[wire.NodeStatus](ctx, c.endpoint, http.MethodGet, pathStatus, nil)
}

func (c adminClient) CommittedMembers(ctx context.Context) (store.Configuration, error) {
	return callJSON[store.Configuration](ctx, c.endpoint, http.MethodGet, pathMembers, nil)
}

func (c adminClient) ConfirmedTable(ctx context.Context) (wire.Table, error) {
	return callJSON[wire.Table](ctx, c.endpoint, http.MethodGet, pathConfirmed, nil)
}

func (c adminClient) WaitLeader(ctx context.Context, after uint64, wait time.Duration) (kv.Leadership, error) {
	return callJSON[kv.Leadership](ctx, c.endpoint, http.MethodGet, pathLeader+pollQuery(after, wait), nil)
}

func (c adminClient) Table(ctx context.Context, after uint64, wait time.Duration) (wire.Table, error) {
	return callJSON[wire.Table](ctx, c.endpoint, http.MethodGet, pathTable+pollQuery(after, wait), nil)
}

func (c adminClient) ChangeMember(ctx context.Context, change kv.MemberChange) error {
	return c.post(ctx, pathMembers, change)
}

func (c adminClient) Register(ctx context.Context, registration kv.Registration) error {
	return c.post(ctx, pathRegister, registration)
}

func (c adminClient) ChangeNode(ctx context.Context, change kv.NodeChange) error {
	return c.post(ctx, pathChangeNode, change)
}

func (c adminClient) ChangeToken(ctx context.Context, change kv.TokenChange) error {
	return c.post(ctx, pathTokens, change)
}

func (c adminClient) ChangeSettings(ctx context.Context, change wire.SettingsChange) (wire.Settings, error) {
	return callJSON[wire.Settings](ctx, c.endpoint, http.MethodPost, pathSettings, change)
}

func (c adminClient) Transfer(ctx context.Context, to string) (wire.TransferReply, error) {
	return callJSON[wire.TransferReply](ctx, c.endpoint, http.MethodPost, pathTransfer, wire.TransferRequest{To: to})
}

func (c adminClient) ChangeSplit(ctx context.Context, kind store.CommandKind, split store.Split) (store.Split, error) {
	return callJSON[store.Split](ctx, c.endpoint, http.MethodPost, splitPaths()[kind], split)
}

func (c adminClient) Sizes(ctx context.Context) (kv.Weights, error) {
	return callJSON[kv.Weights](ctx, c.endpoint, http.MethodGet, pathSizes, nil)
}

func (c adminClient) Loads(ctx context.Context, during time.Duration) (kv.Weights, error) {
	return callJSON[kv.Weights](ctx, c.endpoint, http.MethodPost, pathLoads, during)
}

func (c adminClient) PrepareSplit(ctx context.Context, leaving store.BucketSet) error {
	return c.post(ctx, pathPrepareSplit, leaving)
}

type snapshotReply struct {
	Index uint64 `json:"index"`
}

func (c adminClient) Snapshot(ctx context.Context) (uint64, error) {
	reply, err := callJSON[snapshotReply](ctx, c.endpoint, http.MethodPost, pathSnapshot, nil)
	return reply.Index, err
}

// parsePollQuery reads the parameters of a long poll: after (a version or term) and wait (a
// duration).
func parsePollQuery(req *http.Request, what string) (after uint64, wait time.Duration, err error) {
	values, err := httpio.ParseQuery(req.URL.RawQuery, what, "after", "wait")
	if err != nil {
		return 0, 0, err
	}
	if text := values.Get("after"); text != "" {
		if after, err = strconv.ParseUint(text, 10, 64); err != nil {
			return 0, 0, wire.Invalid("after %s is not a number", kv.Quote(text))
		}
	}
	if text := values.Get("wait"); text != "" {
		if wait, err = time.ParseDuration(text); err != nil || wait < 0 {
			return 0, 0, wire.Invalid("wait %s is not a duration such as 20s", kv.Quote(text))
		}
	}
	return after, wait, nil
}
