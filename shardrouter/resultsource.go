package shardrouter

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// resultSource yields results in order. After an error there are no more.
type resultSource interface {
	next() (wire.BatchResult, error)
	incomplete() bool // some operations were refused that another replica may accept
	drain()           // reads what follows the last result, so that the connection can be used again
	close()
}

// localResults are results of this process.
type localResults struct{ *replica.Results }

func requestsOf(items []*httpio.BatchItem) []*kv.Request {
	requests := make([]*kv.Request, len(items))
	for i := range items {
		requests[i] = &items[i].Request
	}
	return requests
}

func batchLocally(ctx context.Context, local *replica.Replica, items []*httpio.BatchItem) (resultSource, kv.Session, error) {
	results, seen, err := local.Batch(ctx, requestsOf(items))
	if err != nil {
		return nil, nil, err
	}
	return localResults{results}, seen, nil
}

func (s localResults) next() (wire.BatchResult, error) {
	result, _ := s.Next() // there is one for each request
	return result, nil
}

func (s localResults) incomplete() bool { return s.Incomplete() }

func (s localResults) drain() {}

func (s localResults) close() { s.Close() }

// remoteResults are lines that another node sends.
type remoteResults struct {
	*lineStream
	decoder *wire.ResultDecoder
}

func batchCall(items []*httpio.BatchItem) call {
	lines := make([][]byte, len(items))
	for i, item := range items {
		lines[i] = item.Line
	}
	return call{method: http.MethodPost, header: http.Header{"Content-Type": {httpio.ContentTypeNDJSON}},
		url: url.URL{Path: replica.PathBatch}, lines: lines}
}

func (r *Router) openResults(ctx context.Context, to target, c call) (resultSource, kv.Session, error) {
	stream, seen, err := r.openLines(ctx, to, c)
	if err != nil {
		return nil, nil, err
	}
	return remoteResults{stream, &wire.ResultDecoder{}}, seen, nil
}

func (s remoteResults) incomplete() bool { return s.reply.Get(wire.HeaderIncomplete) != "" }

func (s remoteResults) next() (wire.BatchResult, error) {
	var result wire.BatchResult
	line, err := s.line()
	if refused, ok := errors.AsType[*wire.Error](err); ok {
		// There is no memory for this line. Only a value can be so long, so it is the result of a
		// get, which has changed nothing. The next result can be read.
		return httpio.FailedResult(0, refused), nil
	}
	if err != nil {
		return result, err
	}
	result, err = s.decoder.Decode(line)
	if err == nil && !result.Outcome.Valid() {
		err = errors.New("a result without outcome")
	}
	if err != nil {
		return result, s.broken(err)
	}
	return result, nil
}

// drain reads the last line.
func (s remoteResults) drain() {
	_, _ = s.line() // whatever it is, all results are there
	s.readEnd()
}
