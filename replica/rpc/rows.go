package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// The replies of these calls are NDJSON: a header, the rows, and a wire.End.
const (
	pathScan = "/v1/shard/scan"
	pathDump = "/v1/shard/dump"
)

const pathRecheck = "/v1/shard/recheck"

func (s *replicaServer) rowRoutes() {
	handleRows(s, pathScan, "rows", func(ctx context.Context, query kv.ShardScan) (kv.Rows, kv.ScanHeader, error) {
		isKnown := query.Consistency == wire.Linearizable || query.Consistency == wire.Stale ||
			(query.Consistency == wire.Bounded && query.MaxStale > 0)
		if query.Limit < 1 || !isKnown {
			return nil, kv.ScanHeader{}, wire.Invalid("a scan needs a limit above zero and a valid consistency")
		}
		return s.replica.Scan(ctx, query)
	})
	handleRows(s, pathDump, "backup", s.replica.Dump)
	handlePost(s, pathRecheck, "recheck", s.replica.Recheck)
}

func (c replicaClient) Scan(ctx context.Context, query kv.ShardScan) (kv.Rows, kv.ScanHeader, error) {
	query.Prefix = boundedPrefix(query.Prefix)
	return openRows[kv.ScanHeader](ctx, c.endpoint, pathScan, query)
}

func (c replicaClient) Recheck(ctx context.Context, query kv.Recheck) (kv.Rechecked, error) {
	query.Keys.Prefix = boundedPrefix(query.Keys.Prefix)
	return callJSON[kv.Rechecked](ctx, c.endpoint, http.MethodPost, pathRecheck, query)
}

// boundedPrefix truncates a prefix that is longer than any key, so that it fits into a request. The
// result is still too long to match any key.
func boundedPrefix(prefix []byte) []byte { return prefix[:min(len(prefix), wire.MaxKeyBytes+1)] }

func (c replicaClient) Dump(ctx context.Context, acceptLocks bool) (kv.Rows, kv.DumpHeader, error) {
	return openRows[kv.DumpHeader](ctx, c.endpoint, pathDump, acceptLocks)
}

// handleRows adds a route with a JSON body whose reply is a header and rows.
func handleRows[Query, Header any](
	s *replicaServer, path, operation string, open func(context.Context, Query) (kv.Rows, Header, error),
) {
	s.handle(http.MethodPost, path, operation, func(w http.ResponseWriter, req *http.Request) error {
		var query Query
		if err := httpio.ReadJSON(w, req, s.cfg.Budget, &query); err != nil {
			return err
		}
		held := s.cfg.Budget.Holder()
		defer held.Close()
		if err := httpio.TakeMemory(held, httpio.StreamBytes); err != nil {
			return err
		}
		ctx, cancel := s.bounded(req)
		defer cancel()
		rows, header, err := open(ctx, query)
		if err != nil {
			return err
		}
		defer rows.Close()
		if stream := httpio.NewStream(w); stream.Line(header) == nil {
			_ = stream.End(stream.Rows(rows)) // an error means that the other node has read enough or has disconnected
		}
		return nil
	})
}

// openRows is the client end of handleRows.
func openRows[Header any](
	ctx context.Context, to endpoint, path string, query any,
) (_ kv.Rows, header Header, err error) {
	stream, err := to.openLines(ctx, poolOfRows, path, query)
	if err != nil {
		return nil, header, err
	}
	if err := stream.decode(&header); err != nil {
		stream.Close()
		return nil, header, err
	}
	return remoteRows{stream}, header, nil
}

// remoteRows are rows that another node sends.
type remoteRows struct{ *lineStream }

func (s remoteRows) Next() (row wire.Entry, more bool, err error) {
	line, err := s.line()
	if err != nil {
		return row, false, err
	}
	if bytes.HasPrefix(line, []byte(`{"complete":`)) {
		return row, false, s.end(line)
	}
	if err := json.Unmarshal(line, &row); err != nil {
		return wire.Entry{}, false, s.from.lost(err)
	}
	return row, true, nil
}

// end reads the last line. It returns an error if the other node has ended the rows early.
func (s remoteRows) end(line []byte) error {
	var end wire.End
	switch err := json.Unmarshal(line, &end); {
	case err != nil:
		return s.from.lost(err)
	case end.Complete:
		_, _ = s.lines.ReadByte() // to the end of the body, so that the connection can be used again
		return nil
	case end.Problem == nil:
		return fmt.Errorf("%s could not complete its listing", s.from)
	}
	return wire.Errorf(end.Problem.Code, "%s", end.Problem.Detail)
}
