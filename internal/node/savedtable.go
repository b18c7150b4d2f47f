package node

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/membership"
)

// tableInterval is the least time between two writes of the slot table.
const tableInterval = time.Second

// tableRetry is the time after which a write of the slot table that has failed is repeated.
const tableRetry = 5 * time.Second

// tableSaver keeps a copy of the slot table on the node's disk.
type tableSaver struct {
	table  func() (wire.Table, <-chan struct{}) // the channel is closed when there is a newer one
	member *membership.Member
	log    *slog.Logger
}

// run stores the slot table whenever it has changed, until ctx ends. If that fails, it
// tries again.
func (s *tableSaver) run(ctx context.Context) {
	for {
		table, changed := s.table()
		var again <-chan time.Time
		if table.Version > 0 {
			if err := s.member.SetTable(table); err != nil {
				s.log.Warn("the slot table could not be stored: the node tries it again", "error", err)
				again = time.After(tableRetry)
			}
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
		s.pauseUnlessTokensChange(ctx, table.Tokens)
	}
}

// pauseUnlessTokensChange waits for tableInterval, because changes of the table often come in
// bursts. It returns early if the tokens change. Tokens must be stored immediately, because a node
// that restarts and cannot reach shard 0 authenticates clients with the stored tokens.
func (s *tableSaver) pauseUnlessTokensChange(ctx context.Context, stored []wire.Token) {
	ctx, cancel := context.WithTimeout(ctx, tableInterval)
	defer cancel()
	for ctx.Err() == nil {
		table, changed := s.table()
		if !slices.EqualFunc(table.Tokens, stored, func(a, b wire.Token) bool { return a.ID == b.ID }) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
