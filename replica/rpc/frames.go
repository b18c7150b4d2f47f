package rpc

import (
	"errors"
	"io"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// This file defines the encoding that all key operations between nodes use. Each request has an id,
// which its reply repeats. A request's value is the rest of its frame. A reply's value follows
// after its frame, so that a router can forward the value while it is still arriving.

func (c *codec) request(id *uint64, r *kv.Request) {
	number(c, id)
	number(c, &r.Operation)
	c.bytes(&r.Key)
	if r.Operation.Reads() {
		text(c, &r.Consistency)
		number(c, &r.MaxStale)
		number(c, &r.AttemptTimeout)
		c.tags(&r.ReadConditions.Match)
		c.tags(&r.ReadConditions.NoneMatch)
		return
	}
	number(c, &r.Condition)
	number(c, &r.Revision)
	number(c, &r.BaseRevision)
	number(c, &r.TTL)
	c.deadline(&r.ExpiresAt)
	number(c, &r.Step)
	text(c, &r.IdempotencyKey)
	number(c, &r.WriteID.Writer)
	number(c, &r.WriteID.Number)
	number(c, &r.WriteID.Nonce)
	number(c, &r.Account)
	c.bounds(&r.Bounds)
}

func (c *codec) bounds(field **store.Bounds) {
	if optional(c, field) {
		number(c, &(*field).Min)
		number(c, &(*field).Max)
	}
}

func (c *codec) tags(field **kv.Tags) {
	if !optional(c, field) {
		return
	}
	tags := *field
	c.flag(&tags.Any)
	for i := range list(c, &tags.Revisions) {
		number(c, &tags.Revisions[i])
	}
}

// appendRequest appends the frame of a request, except for the value. The caller must append the
// value.
func appendRequest(dst []byte, id uint64, req *kv.Request) []byte {
	c := encoder(dst)
	c.request(&id, req)
	return c.frame(len(req.Value))
}

// decodeRequest decodes and validates a request. The request's key and value point into content.
// Errors are of type *wire.Error.
func decodeRequest(content []byte, maxValue int64) (id uint64, req kv.Request, err error) {
	c := decoder(content)
	req.Consistency = wire.Linearizable // preset the usual value, so that decoding it needs no allocation: see text
	c.request(&id, &req)
	if c.failed {
		return id, req, wire.Invalid("%v", errMalformedFrame)
	}
	req.Value = c.data
	return id, req, req.Check(maxValue)
}

// batchHeader is the first frame of a batch, and of its results.
type batchHeader struct {
	auto       bool // set in requests only: the batch is an auto-batch
	incomplete bool // set in replies only: see kv.ShardResults.Incomplete
}

func (c *codec) batchHeader(h *batchHeader) {
	c.flag(&h.auto)
	c.flag(&h.incomplete)
}

func (h batchHeader) encode() []byte {
	c := encoder(nil)
	c.batchHeader(&h)
	return c.frame(0)
}

func decodeBatchHeader(content []byte) (h batchHeader, err error) {
	c := decoder(content)
	c.batchHeader(&h)
	return h, c.err()
}

// replyFrame is the result of a request, without its value.
type replyFrame struct {
	id      uint64
	refusal *wire.Error
	reply   kv.Reply // valid only if refusal is nil
}

func (c *codec) reply(f *replyFrame) {
	number(c, &f.id)
	if optional(c, &f.refusal) {
		text(c, &f.refusal.Code)
		text(c, &f.refusal.Detail)
		text(c, &f.refusal.Leader)
		number(c, &f.refusal.MovedTo)
		text(c, &f.refusal.Moved)
		number(c, &f.refusal.RetryAfter)
		return
	}
	p := &f.reply
	number(c, &p.Status)
	text(c, &p.Outcome)
	text(c, &p.Code)
	text(c, &p.Detail)
	number(c, &p.Revision)
	number(c, &p.Size)
	number(c, &p.ExpiresIn)
	c.deadline(&p.ExpiresAt)
	c.flag(&p.Replayed)
	text(c, &p.Receipt.Node)
	number(c, &p.Receipt.Shard)
	number(c, &p.Receipt.Epoch)
	number(c, &p.Receipt.Term)
	number(c, &p.Receipt.Index)
	text(c, &p.Receipt.Consistency)
	c.flag(&p.Receipt.AtLeader)
}

// maxDetailBytes limits the length of an error's detail, so that its frame fits into maxFrameBytes.
const maxDetailBytes = 2 << 10

// appendReply appends the frame for err, or for reply if err is nil. The caller must append the
// reply's value.
func appendReply(dst []byte, id uint64, reply *kv.Reply, err error) []byte {
	f := replyFrame{id: id, reply: *reply}
	if err != nil {
		f.refusal = new(*wire.AsError(err))
		f.refusal.Detail = f.refusal.Detail[:min(len(f.refusal.Detail), maxDetailBytes)]
	}
	c := encoder(dst)
	c.reply(&f)
	return c.frame(0)
}

// replyReader reads replies.
type replyReader struct {
	frames frameReader
	last   replyFrame // the last frame read; the next frame reuses its strings where they are equal
}

func newReplyReader(from io.Reader) *replyReader {
	return &replyReader{frames: frameReader{from: from}}
}

// decode reads a frame into last, without validating it. The caller must call isValid.
func (r *replyReader) decode() error {
	content, err := r.frames.next()
	if err != nil {
		return err
	}
	c := decoder(content)
	r.last.refusal = nil
	c.reply(&r.last)
	return c.err()
}

// next reads a frame into last and validates it. isRead says whether the frame answers a read or a
// write.
func (r *replyReader) next(isRead bool) error {
	err := r.decode()
	if err == nil && !r.last.isValid(isRead) {
		return errMalformedFrame
	}
	return err
}

// nextFor is like next, but also checks that the frame answers the request with this id.
func (r *replyReader) nextFor(id uint64, req *kv.Request) error {
	err := r.next(req.Operation.Reads())
	if err == nil && r.last.id != id {
		return errUnasked
	}
	return err
}

var errUnasked = errors.New("a reply does not match any request")

// result returns what the last frame says, and reads the whole value that follows it.
func (r *replyReader) result() (result kv.Result, err error) {
	if r.last.refusal != nil {
		return kv.Result{Err: r.last.refusal}, nil
	}
	result.Reply = r.last.reply
	if size := result.Reply.Size; size > 0 {
		result.Reply.Value = make([]byte, size)
		_, err = io.ReadFull(r.frames.from, result.Reply.Value)
	}
	return result, err
}

// maxSumBytes bounds the only value that a write returns: the sum of an increment.
const maxSumBytes = int64(len("-9223372036854775808"))

func (f *replyFrame) isValid(isRead bool) bool {
	if f.refusal != nil {
		_, known := wire.Codes[f.refusal.Code]
		return known
	}
	p, outcome, maxSize := &f.reply, wire.Applied, maxSumBytes
	if isRead {
		maxSize = wire.HighestMaxValueBytes
	}
	if p.Code != "" {
		row, known := wire.Codes[p.Code]
		if !known {
			return false
		}
		if !isRead { // a read has the outcome "applied" even if it has a code, such as for a missing key
			outcome = row.Outcome
		}
	}
	return p.Outcome == outcome && p.Status <= kv.NotModified && p.Size >= 0 && p.Size <= maxSize
}
