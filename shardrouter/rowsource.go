package shardrouter

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// rowSource yields the rows of one shard in key order. close may be called at any time, and twice.
type rowSource interface {
	next() (entry wire.Entry, more bool, err error)
	slots() store.SlotSet      // that the shard owned in the view which the rows are from
	position() *store.Position // if the query has asked for it
	close()
}

// openRows opens a shard's rows at any of its replicas. It returns the session after this read.
func (r *Router) openRows(ctx context.Context, shard uint32, query replica.RowsQuery) (source rowSource, seen kv.Session, err error) {
	err = r.read(ctx, shard, query.Consistency != wire.Linearizable, func(ctx context.Context, to target) (err error) {
		if to.local != nil {
			source, seen, err = r.openLocalRows(ctx, to.local, query)
		} else {
			source, seen, err = r.openRemoteRows(ctx, to, query)
		}
		return err
	})
	return source, seen, err
}

// localRows are rows of the local replica.
type localRows struct{ rows *replica.Rows }

func (r *Router) openLocalRows(ctx context.Context, local *replica.Replica, query replica.RowsQuery) (rowSource, kv.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.ReadAttempt)
	defer cancel()
	rows, receipt, err := local.Rows(ctx, query)
	if err != nil {
		return nil, nil, err
	}
	return localRows{rows}, kv.Session(nil).With(receipt.Shard, receipt.Index), nil
}

func (s localRows) next() (wire.Entry, bool, error) {
	return s.rows.Next()
}

func (s localRows) slots() store.SlotSet { return s.rows.Slots() }

func (s localRows) position() *store.Position { return s.rows.Position() }

func (s localRows) close() { s.rows.Close() }

// remoteRows are rows that another node sends.
type remoteRows struct{ *lineStream }

func (r *Router) openRemoteRows(ctx context.Context, to target, query replica.RowsQuery) (rowSource, kv.Session, error) {
	values := httpio.ReadQuery(query.Consistency, query.MaxStale)
	values.Set("prefix", string(query.Prefix))
	values.Set("limit", strconv.Itoa(query.Limit))
	if query.After != nil {
		values.Set("after", string(query.After))
	}
	if query.WithPosition {
		values.Set("position", "true")
	}
	header := http.Header{}
	if len(query.Session) > 0 {
		header[wire.HeaderSession] = []string{query.Session.String()}
	}
	stream, seen, err := r.openLines(ctx, to, call{pool: poolOfRows, method: http.MethodGet, header: header, headerTimeout: r.cfg.ReadAttempt,
		url: url.URL{Path: replica.PathRows, RawQuery: values.Encode()}})
	if err != nil {
		return nil, nil, err
	}
	return remoteRows{stream}, seen, nil
}

// position is empty if the other node did not send it.
func (s remoteRows) position() *store.Position {
	p := new(store.Position)
	_ = json.Unmarshal([]byte(s.reply.Get(wire.HeaderPosition)), p)
	return p
}

func (s remoteRows) next() (wire.Entry, bool, error) {
	line, err := s.line()
	if err != nil {
		return wire.Entry{}, false, err
	}
	if end, is := endOf(line); is {
		if !end.Complete {
			return wire.Entry{}, false, notCompleted(s.from, end)
		}
		s.readEnd()
		return wire.Entry{}, false, nil
	}
	var entry wire.Entry
	if err := json.Unmarshal(line, &entry); err != nil {
		return wire.Entry{}, false, s.broken(err)
	}
	return entry, true, nil
}

// notCompleted is the error of a listing that another node has ended early.
func notCompleted(from target, end wire.End) error {
	if end.Problem == nil {
		return fmt.Errorf("%s could not complete its listing", from)
	}
	return wire.Errorf(end.Problem.Code, "%s", end.Problem.Detail)
}

// endOf recognises the last line of a stream.
func endOf(line []byte) (wire.End, bool) {
	const start = `{"complete":`
	if len(line) < len(start) || string(line[:len(start)]) != start {
		return wire.End{}, false
	}
	var end wire.End
	err := json.Unmarshal(line, &end)
	return end, err == nil
}
