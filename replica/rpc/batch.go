package rpc

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net/http"
	"net/url"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// pathBatch takes a batchHeader and requests. It returns a batchHeader and their replies, in order.
const pathBatch = "/v1/shard/batch"

const (
	resultsBuffer = 32 << 10
	// resultsBytes is the memory that a remoteResults needs: its buffer, one value of the same
	// size, and the buffers of the connection.
	resultsBytes = 3 * resultsBuffer
)

// ExecuteBatch implements kv.Replica. It reserves the memory for the reply first, and sends nothing
// if that fails.
func (c replicaClient) ExecuteBatch(
	ctx context.Context, requests []*kv.Request, o kv.BatchOptions,
) (kv.ShardResults, error) {
	r := &remoteResults{from: c.endpoint, requests: requests, held: c.client.budget.Holder()}
	err := httpio.TakeMemory(r.held, resultsBytes+int64(encodedBytes(requests)))
	if err != nil {
		return nil, err
	}
	header := batchHeader{auto: o.Auto}
	k := call{
		method: http.MethodPost,
		url:    url.URL{Path: pathBatch},
		body:   encodeRequests(header.encode(), requests...),
	}
	if o.Auto && !kv.HasWrites(requests) {
		k.headerTimeout = o.AttemptTimeout
	}
	if r.body, err = c.openFrames(ctx, k); err != nil {
		r.held.Close()
		return nil, err
	}
	r.replies = newReplyReader(bufio.NewReaderSize(r.body, resultsBuffer))
	content, err := r.replies.frames.next()
	if err == nil {
		r.header, err = decodeBatchHeader(content)
	}
	if err != nil {
		r.Close()
		return nil, c.lost(err)
	}
	return r, nil
}

// remoteResults implements kv.ShardResults.
type remoteResults struct {
	from     endpoint
	requests []*kv.Request
	header   batchHeader
	body     io.ReadCloser
	replies  *replyReader
	held     *budget.Holder
	next     int
	broken   error
	// valueBytes is how much of held is reserved for the most recently read value.
	valueBytes int64
}

func (r *remoteResults) Incomplete() bool { return r.header.incomplete }

func (r *remoteResults) Next() (kv.Reply, error) {
	if r.broken != nil {
		return kv.Reply{}, r.broken
	}
	result, err := r.read()
	if err != nil {
		r.broken = r.from.lost(err)
		return kv.Reply{}, r.broken
	}
	if r.next++; r.next == len(r.requests) {
		_, _ = r.replies.frames.next() // reads to the end, so that the connection can be used again
	}
	return result.Reply, result.Err
}

func (r *remoteResults) read() (kv.Result, error) {
	if r.valueBytes > 0 {
		r.held.Give(r.valueBytes)
		r.valueBytes = 0
	}
	if err := r.replies.nextFor(uint64(r.next), r.requests[r.next]); err != nil {
		return kv.Result{}, err
	}
	if size := r.replies.last.reply.Size; r.replies.last.refusal == nil && size > resultsBuffer {
		if !r.held.Take(size) { // only a get can return such a large value, so failing it hides no applied write
			_, err := io.CopyN(io.Discard, r.replies.frames.from, size)
			return kv.Result{
				Err: wire.Errorf(wire.CodeOverloaded, "this node has no memory at the moment for a value from "+
					"another node: try again later, or read this key in a request of its own"),
			}, err
		}
		r.valueBytes = size
	}
	return r.replies.result()
}

func (r *remoteResults) Close() {
	r.body.Close()
	r.held.Close()
}

func (s *replicaServer) serveBatch(w http.ResponseWriter, req *http.Request) error {
	held := s.cfg.Budget.Holder()
	defer held.Close()
	first, rest, err := s.readFrames(w, req, held)
	if err != nil {
		return err
	}
	header, err := decodeBatchHeader(first)
	if err != nil {
		return wire.Invalid("%v", err)
	}
	requests, err := decodeBatch(rest, s.cfg.MaxValueBytes, held)
	if err != nil {
		return err
	}
	ctx, cancel := s.bounded(req)
	defer cancel()
	results, err := s.replica.ExecuteBatch(ctx, requests, kv.BatchOptions{Auto: header.auto})
	if err != nil {
		return err
	}
	defer results.Close()
	w.Header().Set("Content-Type", contentTypeFrames)
	// an error means that the other node has disconnected
	_ = httpio.SendBody(w, -1, func(out io.Writer) error { return writeResults(out, results, len(requests)) })
	return nil
}

// decodeBatch decodes and validates the requests of a batch. It charges their memory, and the
// memory for the reply, to held.
func decodeBatch(frames []byte, maxValue int64, held *budget.Holder) (requests []*kv.Request, err error) {
	count := 0
	for rest := frames; len(rest) > 0; count++ {
		if _, rest, err = cutFrame(rest); err != nil || count == wire.MaxBatchOperations {
			return nil, wire.Invalid("the batch is malformed or too long")
		}
	}
	if err := httpio.TakeMemory(held, int64(len(frames)+count*kv.BatchItemBytes+resultsBytes)); err != nil {
		return nil, err
	}
	all, requests := make([]kv.Request, count), make([]*kv.Request, count)
	for i := range all {
		var content []byte
		content, frames, _ = cutFrame(frames)
		// Copy the frame. A write can stay queued after its call has ended, and must not keep the
		// whole body in memory.
		if _, all[i], err = decodeRequest(bytes.Clone(content), maxValue); err != nil {
			return nil, err
		}
		if all[i].Operation == kv.Head {
			return nil, wire.Invalid("request %d cannot be in a batch", i)
		}
		requests[i] = &all[i]
	}
	return requests, nil
}

func writeResults(to io.Writer, results kv.ShardResults, count int) error {
	// a bufio.Writer keeps returning its first error, so not every write needs a check
	out := bufio.NewWriterSize(to, resultsBuffer)
	_, _ = out.Write(batchHeader{incomplete: results.Incomplete()}.encode())
	for id := range uint64(count) {
		reply, refusal := results.Next()
		_, _ = out.Write(appendReply(out.AvailableBuffer(), id, &reply, refusal))
		if _, err := out.Write(reply.Value); err != nil {
			return err
		}
	}
	return out.Flush()
}
