package shardrouter

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

// A backup is the state of all keys at one moment. It is found by a double collect (Afek et al.,
// Atomic Snapshots of Shared Memory, J. ACM 40, 1993):
//  1. The leaders hold new writes, each for a second at most. This only helps to succeed: nothing
//     depends on it.
//  2. One view of each shard is opened, by linearizable reads.
//  3. When all are open, the index of each shard is read again, linearizably.
//
// If each shard still has the index of its view, all views together are the state at every moment
// between 2 and 3: a write that was acknowledged before is in its view, or the index in 3 would be
// higher; and a write that is in a view was called before 2 ended. Else it starts again.
const (
	backupAttempts = 8
	// Transactions that have begun end during a hold. After them the shards are at rest.
	collectsInOneHold = 3
	firstBackupPause  = 10 * time.Millisecond // after the first failed attempt; doubles each time
	holdTimeout       = time.Second           // for all leaders to hold writes, or to let them go on
)

func (r *Router) serveBackup(w http.ResponseWriter, req *http.Request) error {
	query, err := httpio.ParseQuery(req.URL.RawQuery, "a backup", "partial")
	if err != nil {
		return err
	}
	partial := query.Get("partial") == "true"
	if query.Has("partial") && !partial && query.Get("partial") != "false" {
		return wire.Invalid("partial must be true or false")
	}
	if err := callerOf(req.Context()).mayRead(nil); err != nil {
		return err
	}
	if len(r.routing().table.Slots) == 0 {
		return errNoTable
	}
	held := r.cfg.Budget.Holder()
	defer held.Close()
	if err := httpio.TakeMemory(held, archive.WriterBytes); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	parts, err := r.openBackup(ctx, partial)
	if err != nil {
		return listingError(err)
	}
	defer closeParts(parts)
	header := w.Header()
	header["Content-Type"] = []string{httpio.ContentTypeNDJSON}
	header[wire.HeaderOutcome] = []string{string(wire.Applied)}
	if req.Method == http.MethodHead {
		return nil
	}
	who := callerOf(req.Context())
	first := backupHeader(r.routing().table, parts, who.mayAdminister() == nil || who.name != "")
	// an error: the client has gone away, and nobody is left to tell
	_ = httpio.SendBody(w, -1, func(out io.Writer) error { return writeBackup(out, first, parts) })
	return nil
}

// openBackup opens views of all shards that are of one moment; with partial, of those that answer.
func (r *Router) openBackup(ctx context.Context, partial bool) (_ []backupPart, err error) {
	var scope backupScope
	if partial {
		if scope.leftOut, err = r.unavailableShards(ctx); err != nil {
			return nil, err
		}
	}
	pause := firstBackupPause
	for attempt := 1; ; attempt++ {
		scope.table, scope.acceptsUnfinished = r.routing(), scope.isPartial() && attempt > backupAttempts/2
		parts, err := r.tryBackup(ctx, scope)
		if err == nil {
			return parts, nil
		}
		code := wire.AsError(err).Code
		again := code == wire.CodeBackupDisturbed || code == wire.CodeOverloaded
		if !again || attempt == backupAttempts || ctx.Err() != nil {
			return nil, err
		}
		sleep(ctx, pause)
		pause *= 2
	}
}

func errWritten() error {
	return wire.Errorf(wire.CodeBackupDisturbed, "something was written at each attempt to read all shards at one moment: try again, or when less is written")
}

// tryBackup makes one attempt: the steps 1 to 3 above.
func (r *Router) tryBackup(ctx context.Context, scope backupScope) ([]backupPart, error) {
	held := r.holdWrites(ctx, scope.shards())
	defer held.release()
	if scope.acceptsUnfinished { // transactions that need no lost shard end meanwhile
		sleep(ctx, holdTimeout/2)
	}
	for collects, begun := 1, time.Now(); ; collects++ {
		parts, err := r.collectParts(ctx, scope)
		isDisturbed := err != nil && wire.AsError(err).Code == wire.CodeBackupDisturbed
		if !isDisturbed || collects == collectsInOneHold || time.Since(begun) > holdTimeout/4 {
			return parts, err
		}
	}
}

// collectParts does the steps 2 and 3.
func (r *Router) collectParts(ctx context.Context, scope backupScope) ([]backupPart, error) {
	shards := scope.shards()
	parts := make([]backupPart, len(shards))
	err := forAll(shards, func(i int, shard uint32) (err error) {
		parts[i], err = r.openPart(ctx, shard, scope.isPartial())
		return err
	})
	if err == nil {
		if err = scope.check(parts); err != nil {
			r.requestRefresh()
		}
	}
	if err == nil {
		err = r.checkUnchanged(ctx, shards, parts)
	}
	if err != nil {
		closeParts(parts)
		return nil, err
	}
	return parts, nil
}

// checkUnchanged returns an error if a shard was written to after its view was opened.
func (r *Router) checkUnchanged(ctx context.Context, shards []uint32, parts []backupPart) error {
	return forAll(shards, func(i int, shard uint32) error {
		index, err := r.shardIndex(ctx, shard)
		if err == nil && index != parts[i].state.Index {
			err = errWritten()
		}
		return err
	})
}

// backupHeader describes the parts. Without shard 0, the tokens are those that this node knows.
func backupHeader(table wire.Table, parts []backupPart, withTokens bool) archive.Header {
	header := archive.Header{Cluster: table.Cluster, ClusterID: table.ID, Time: time.Now().UTC().Truncate(time.Millisecond), SlotFunction: table.SlotFunction}
	for _, p := range parts {
		header.Shards = append(header.Shards, archive.Shard{Shard: p.shard, Index: p.state.Index})
		header.Keys += p.state.Keys
		header.HighestRevision = max(header.HighestRevision, p.state.HighestRevision)
	}
	header.Loss, header.Tokens = lossOf(table, parts), table.Tokens
	if parts[0].shard == 0 {
		header.Tokens = parts[0].state.Tokens
	}
	if !withTokens {
		header.Tokens, header.TokensOmitted = nil, len(header.Tokens) > 0
	}
	return header
}

// writeBackup writes the header and the rows of all parts. It takes a row of each part in turn: a
// node that sends rows gives up if none is read for a long time.
func writeBackup(to io.Writer, header archive.Header, parts []backupPart) error {
	out, err := archive.NewWriter(to, header)
	if err != nil {
		return err
	}
	for left := len(parts); left > 0; {
		for i := range parts {
			p := &parts[i]
			if p.ended {
				continue
			}
			entry, more, err := p.rows.next()
			if err != nil {
				return out.Fail(p.problem(err))
			}
			if !more {
				p.ended = true
				left--
				continue
			}
			if err := out.Row(entry); err != nil {
				return err
			}
		}
	}
	return out.End()
}
