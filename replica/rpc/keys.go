package rpc

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// pathKey takes the frame of one request, and returns the frame of its reply. A read is sent as a
// GET, so that net/http retries it if an idle connection turns out to be closed.
const pathKey = "/v1/shard/key"

// smallValueBytes is the size up to which the value of a reply is read before Execute returns.
const smallValueBytes = 2 << 10

func (s *replicaServer) keyRoutes() {
	s.mux.Path(pathKey).Methods(http.MethodGet, http.MethodPost).HandlerFunc(s.serveKey)
	s.mux.Path(pathStream).Methods(http.MethodPost).HandlerFunc(s.serveStream)
	s.handle(http.MethodPost, pathBatch, "batch", s.serveBatch)
}

// Execute implements kv.Replica. It sends a small request through the key stream (see pathStream),
// and any other request in an HTTP call of its own.
func (c replicaClient) Execute(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	if !fitsStream(req) {
		return c.callKey(ctx, req)
	}
	reply, err := c.client.streams.execute(ctx, c.endpoint, req)
	// A "draining" refusal has retired the stream. Try a new stream, because the node may have a
	// new replica of the shard.
	if isRefusal(err, wire.CodeDraining) {
		reply, err = c.client.streams.execute(ctx, c.endpoint, req)
	}
	if req.Operation.Reads() && isRefusal(err, wire.CodeSendAlone) { // the value is too large for the key stream
		return c.callKey(ctx, req)
	}
	return reply, err
}

func (c replicaClient) callKey(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	k := call{method: http.MethodPost, url: url.URL{Path: pathKey}, body: encodeRequests(nil, req)}
	if req.Operation.Reads() {
		k.method, k.headerTimeout = http.MethodGet, req.AttemptTimeout
	}
	body, err := c.openFrames(ctx, k)
	if err != nil {
		return kv.Reply{}, err
	}
	replies := newReplyReader(body)
	if err := replies.nextFor(0, req); err != nil {
		body.Close()
		return kv.Reply{}, c.lost(err)
	}
	if reply := replies.last.reply; reply.Size > smallValueBytes || (reply.Size > 0 && req.Operation == kv.Head) {
		reply.Body = body
		return reply, nil
	}
	defer body.Close()
	result, err := replies.result()
	if err != nil {
		return kv.Reply{}, c.lost(err)
	}
	return result.Reply, result.Err
}

// openFrames makes a call and returns the body of its reply. If the other node refuses the call, it
// returns the refusal as an error.
func (c replicaClient) openFrames(ctx context.Context, k call) (io.ReadCloser, error) {
	response, err := c.send(ctx, k)
	if err != nil {
		return nil, err
	}
	if err := c.refusalOf(response); err != nil {
		response.Body.Close()
		return nil, err
	}
	return response.Body, nil
}

// requestOverhead is a generous estimate of the bytes in a request's frame other than its key, its
// idempotency key and its value.
const requestOverhead = 96

// encodedBytes is about how much memory encodeRequests takes.
func encodedBytes(requests []*kv.Request) (n int) {
	for _, req := range requests {
		n += requestOverhead + len(req.Key) + len(req.IdempotencyKey)
	}
	return n
}

// encodeRequests returns the body of a call: header and requests. It does not copy the values.
func encodeRequests(header []byte, requests ...*kv.Request) (pieces [][]byte) {
	frames := slices.Grow(header, encodedBytes(requests))
	for i, req := range requests {
		if frames = appendRequest(frames, uint64(i), req); len(req.Value) > 0 {
			pieces, frames = append(pieces, frames, req.Value), frames[len(frames):]
		}
	}
	return append(pieces, frames)
}

// readFrames reads the body of a call. It returns the content of the first frame, and the remaining
// frames undecoded.
func (s *replicaServer) readFrames(
	w http.ResponseWriter, req *http.Request, held *budget.Holder,
) (first, rest []byte, err error) {
	limit := kv.MaxBatchBytes(s.cfg.MaxValueBytes) + wire.MaxBatchOperations*requestOverhead
	body, err := httpio.ReadValue(w, req, limit, held)
	if err != nil {
		return nil, nil, err
	}
	if first, rest, err = cutFrame(body); err != nil {
		return nil, nil, wire.Invalid("%v", err)
	}
	return first, rest, nil
}

func (s *replicaServer) serveKey(w http.ResponseWriter, httpReq *http.Request) {
	start := time.Now()
	req, reply, err := s.executeKey(w, httpReq)
	if err != nil {
		s.finish(w, "key", start, err)
		return
	}
	s.countKey(req.Operation.String(), &reply, nil, start)
	frame, length := appendReply(make([]byte, 0, 128), 0, &reply, nil), reply.Length(&req)
	w.Header().Set("Content-Type", contentTypeFrames)
	w.Header().Set("Content-Length", strconv.FormatInt(int64(len(frame))+length, 10))
	_, _ = w.Write(frame) // an error means that the other node has disconnected
	_ = httpio.WriteValue(w, &reply, length)
}

const contentTypeFrames = "application/octet-stream"

// executeKey decodes and executes the request. The request stops counting against the limiter
// before the value is sent, because a slow client can make sending take arbitrarily long.
func (s *replicaServer) executeKey(
	w http.ResponseWriter, httpReq *http.Request,
) (req kv.Request, reply kv.Reply, err error) {
	if err := s.limiter.Enter(); err != nil {
		return req, reply, err
	}
	defer s.limiter.Leave()
	held := s.cfg.Budget.Holder()
	defer held.Close()
	content, _, err := s.readFrames(w, httpReq, held)
	if err == nil {
		_, req, err = decodeRequest(content, s.cfg.MaxValueBytes)
	}
	if err != nil {
		return req, reply, err
	}
	ctx, cancel := s.bounded(httpReq)
	defer cancel()
	reply, err = s.replica.Execute(ctx, &req)
	return req, reply, err
}

func (s *replicaServer) countKey(operation string, reply *kv.Reply, err error, start time.Time) {
	outcome, code := reply.Outcome, reply.Code
	if err != nil {
		failed := wire.AsError(err)
		outcome, code = failed.Outcome(), failed.Code
	}
	s.metrics.observe(operation, string(outcome), httpio.CodeLabel(code), start)
}
