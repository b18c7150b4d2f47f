package shardrouter

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

// tokenPause is the interval at which a node is polled until it has received a change of the
// tokens.
const tokenPause = 10 * time.Millisecond

// TokenStore reads and changes the tokens in the slot table. It implements auth.Store.
type TokenStore struct {
	dir     *Directory
	shards  *Shards
	timeout time.Duration // of a write
}

// TokenStore returns the tokens of the cluster.
func (r *Router) TokenStore() *TokenStore { return &TokenStore{r.dir, r.shards, r.cfg.RequestTimeout} }

// Tokens returns the tokens and the version of the local table.
func (s *TokenStore) Tokens() ([]wire.Token, uint64) {
	table := &s.dir.Routing().Table
	return table.Tokens, table.Version
}

// Changed is closed when a newer table is installed.
func (s *TokenStore) Changed() <-chan struct{} { return s.dir.Changed() }

// Add stores a token in shard 0.
func (s *TokenStore) Add(ctx context.Context, token wire.Token) error {
	return s.change(ctx, token.ID, kv.TokenChange{Token: token})
}

// Remove revokes a token in shard 0.
func (s *TokenStore) Remove(ctx context.Context, token wire.Token) error {
	return s.change(ctx, token.ID, kv.TokenChange{Token: wire.Token{Name: token.Name}, Revoke: true})
}

// change writes a token change to shard 0. It then waits up to tableWait for the change to reach
// this router's slot table, and up to tableWait again for it to reach all nodes that answer.
func (s *TokenStore) change(ctx context.Context, id string, change kv.TokenChange) error {
	writing, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	err := s.shards.Write(writing, 0, func(ctx context.Context, to kv.Target) error {
		return to.Admin.ChangeToken(ctx, change)
	})
	hasChange := func(r *kv.Routing) bool {
		return slices.ContainsFunc(r.Table.Tokens, func(t wire.Token) bool { return t.ID == id }) != change.Revoke
	}
	if err != nil || !s.dir.Await(ctx, hasChange) {
		return kv.FinalError(err)
	}
	table := s.dir.Routing().Table
	callNodes(ctx, table.Nodes, func(ctx context.Context, n wire.Node) {
		for ctx.Err() == nil {
			if version, ok := s.versionAt(ctx, n); !ok || version >= table.Version {
				return
			}
			await.Sleep(ctx, tokenPause)
		}
	})
	return nil
}

// Confirm reads the table from shard 0. It does not wait for an election.
func (s *TokenStore) Confirm(ctx context.Context) error {
	return s.shards.readOnce(ctx, 0, func(ctx context.Context, to kv.Target) error {
		table, err := to.Admin.ConfirmedTable(ctx)
		if err == nil {
			s.dir.Install(table)
		}
		return err
	})
}

// Compare asks all nodes for their table versions and installs the newest table. That is safe
// because shard 0 has committed every version that any node has. It reports whether a majority of
// the nodes answered.
func (s *TokenStore) Compare(ctx context.Context) (majority bool) {
	nodes := s.dir.Routing().Table.Nodes
	var answers atomic.Int32
	callNodes(ctx, nodes, func(ctx context.Context, n wire.Node) {
		version, ok := s.versionAt(ctx, n)
		if !ok {
			return
		}
		if version > s.dir.Routing().Table.Version {
			table, err := s.dir.Node(n).Table(ctx)
			if err != nil {
				return
			}
			s.dir.Install(table)
		}
		answers.Add(1)
	})
	return 2*int(answers.Load()) > len(nodes)
}

// versionAt returns the version of a node's slot table. It reports false if the node does not
// answer, or answers with a different disk ID than expected.
func (s *TokenStore) versionAt(ctx context.Context, n wire.Node) (version uint64, ok bool) {
	report, err := s.dir.Node(n).Report(ctx)
	return report.TableVersion, err == nil && report.Disk == n.Disk
}

// callNodes calls all nodes at once, for at most tableWait.
func callNodes(ctx context.Context, nodes []wire.Node, call func(context.Context, wire.Node)) {
	ctx, cancel := context.WithTimeout(ctx, tableWait)
	defer cancel()
	var calls sync.WaitGroup
	for _, n := range nodes {
		calls.Go(func() { call(ctx, n) })
	}
	calls.Wait()
}
