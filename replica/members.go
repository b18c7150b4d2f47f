package replica

import (
	"context"
	"encoding/hex"
	"net/http"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Paths between nodes that concern the members of a shard and of the cluster.
const (
	PathMembers    = "/v1/shard/members"     // GET: the committed members; POST: change one
	PathChangeNode = "/v1/shard/change-node" // shard 0
	PathTokens     = "/v1/shard/tokens"      // shard 0
)

// MemberChange is the body of a POST to PathMembers: see controller.ChangeMember.
type MemberChange struct {
	Change        controller.MemberChange `json:"change"`
	ID            string                  `json:"id"`
	Configuration uint64                  `json:"configuration"`
}

// NodeChange is the body of PathChangeNode: see store/table_nodes.go.
type NodeChange struct {
	Kind    store.CommandKind `json:"kind"`
	Node    store.Node        `json:"node"`
	Staying []string          `json:"staying,omitempty"`
}

// TokenChange is the body of PathTokens: see store/table_tokens.go. To revoke a token, its name is
// enough.
type TokenChange struct {
	Token  wire.Token `json:"token"`
	Revoke bool       `json:"revoke"`
}

func (r *Replica) memberRoutes(m *mux.Router) {
	m.Path(PathMembers).Methods(http.MethodGet).Handler(r.serve("members", http.MethodGet, func(w http.ResponseWriter, req *http.Request) error {
		ctx, cancel := r.bounded(req)
		defer cancel()
		members, err := r.controller.CommittedMembers(ctx)
		if err != nil {
			return err
		}
		return httpio.WriteJSON(w, members)
	}))
	m.Path(PathMembers).Handler(posted(r, "members", func(ctx context.Context, c MemberChange) (any, error) {
		return c, r.controller.ChangeMember(ctx, c.Change, c.ID, c.Configuration)
	}))
	m.Path(PathChangeNode).Handler(posted(r, "node", func(ctx context.Context, c NodeChange) (any, error) {
		return c, r.ChangeNode(ctx, c)
	}))
	m.Path(PathTokens).Handler(posted(r, "token", func(ctx context.Context, c TokenChange) (any, error) {
		return c, r.ChangeToken(ctx, c)
	}))
}

// ChangeNode registers, drains or removes a node of the cluster. This replica must lead shard 0.
func (r *Replica) ChangeNode(ctx context.Context, change NodeChange) error {
	if k := change.Kind; !k.ChangesNode() {
		return wire.Invalid("command %d changes no node", k)
	}
	applied, err := r.controller.Propose(ctx, store.Command{Kind: change.Kind, ClusterNode: &change.Node, Staying: change.Staying})
	if err != nil {
		return err
	}
	switch applied.Result.Code {
	case store.OK:
		return nil
	case store.PreconditionFailed:
		return wire.Errorf(wire.CodeConflict, "another node was drained or removed at the same time, so node %s may be needed: try again", change.Node.Name)
	case store.NodeRemoved:
		return wire.Errorf(wire.CodeConflict, "node %s was removed from the cluster: give it an empty data folder to join again", change.Node.Name)
	default:
		return wire.Errorf(wire.CodeNotReady, "shard 0 is being set up: try again")
	}
}

// ChangeToken creates or revokes a token. This replica must lead shard 0.
func (r *Replica) ChangeToken(ctx context.Context, change TokenChange) error {
	t := change.Token
	hash, err := hex.DecodeString(t.Hash)
	if err != nil {
		return wire.Invalid("the hash of the token is malformed")
	}
	kind := store.CommandCreateToken
	if change.Revoke {
		kind = store.CommandRevokeToken
	}
	applied, err := r.controller.Propose(ctx, store.Command{Kind: kind, Token: &store.Token{
		ID: t.ID, Name: t.Name, Hash: string(hash), Read: t.Read, Write: t.Write, Admin: t.Admin, Created: t.Created,
	}})
	if err != nil {
		return err
	}
	switch applied.Result.Code {
	case store.OK:
		return nil
	case store.TokenExists:
		return wire.Errorf(wire.CodeConflict, "there is a token of the name %s: choose another name, or revoke that one first", kv.Quote(t.Name))
	case store.TooManyTokens:
		return wire.Errorf(wire.CodeConflict, "there are %d tokens, or the prefixes of this one have more than %d bytes: that is the limit", store.MaxTokens, store.MaxTokenPermissions)
	default:
		return wire.Errorf(wire.CodeNotReady, "shard 0 is being set up: try again")
	}
}
