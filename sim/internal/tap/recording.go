package tap

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// Messages returns all messages that were sent, for the trace viewer of the run.
func (t *Tap) Messages() []*traceviewer.Message { return t.report.messages }

// underWay is a message that is still in flight.
type underWay struct {
	end     int64 // offset of the message's end in the byte stream
	message *traceviewer.Message
}

// record saves message m for the trace viewer. The message occupies the first length bytes of the
// data that is not decoded yet.
func (c *connection) record(m traceviewer.Message, length int) {
	d := &c.there
	m.From, m.To = NodeOf(c.greeting.from), NodeOf(c.greeting.to)
	if m.Reply {
		d, m.From, m.To = &c.back, m.To, m.From
	}
	m.Shard, m.Sent = c.greeting.shard, int64(c.report.now)
	d.underWay = append(d.underWay, underWay{d.sent - int64(len(d.buf)-length), &m})
	c.report.messages, c.report.current = append(c.report.messages, &m), &m
}

func (d *direction) recordArrivals(at timeline.Time) {
	for len(d.underWay) > 0 && d.underWay[0].end <= d.arrived {
		d.underWay[0].message.Arrived, d.underWay = int64(at), d.underWay[1:]
	}
}

func (q *request) recorded() traceviewer.Message {
	m := traceviewer.Message{Kind: traceviewer.Heartbeat, Term: q.Term}
	switch {
	case q.kind == requestVote:
		m.Kind = traceviewer.Vote
	case q.kind == requestPreVote:
		m.Kind = traceviewer.PreVote
	case q.kind == timeoutNow:
		m.Kind = traceviewer.Transfer
	case q.kind == installSnapshot:
		m.Kind, m.Last = traceviewer.Snapshot, q.LastLogIndex
	case len(q.Entries) > 0:
		m.Kind, m.First, m.Last = traceviewer.Entries, q.Entries[0].Index, q.end().index
	}
	return m
}

// recordedReply describes a reply. r is nil if there was only an error.
func (q *request) recordedReply(r *reply) traceviewer.Message {
	m := q.recorded()
	m.Reply = true
	if r != nil {
		m.Yes, m.Term = r.Success || r.Granted, r.Term
	}
	return m
}

// recordControl saves the next frame of a control connection for the trace viewer, if the frame
// belongs to a read. It returns the frame's length, or 0 if the frame is not complete.
func (c *connection) recordControl(b []byte) int {
	if len(b) < controlFrameBytes {
		return 0
	}
	m := traceviewer.Message{Reply: b[0]&controlReply != 0}
	m.Yes = m.Reply && (controlNumber(b, 1) == answerYes || controlNumber(b, 1) == answerWitness)
	switch b[0] &^ controlReply {
	case controlProbe:
		if padding := controlNumber(b, 3); padding <= uint64(len(b)-controlFrameBytes) {
			return controlFrameBytes + int(padding)
		}
		return 0
	case controlConfirm:
		m.Kind = traceviewer.Confirm
		c.signalControl("confirm", m.Reply)
		c.record(m, controlFrameBytes)
	case controlReadIndex:
		if m.Kind = traceviewer.ReadIndex; m.Reply {
			m.Last = controlNumber(b, 3)
		}
		c.signalControl("read-index", m.Reply)
		c.record(m, controlFrameBytes)
	}
	return controlFrameBytes
}

// Call is a GET request of a client that was answered with status 200. Calls over TLS are not seen.
type Call struct {
	Target   string        // path and query
	From, To timeline.Time // when the request and the last byte of the reply were sent
}

// Calls lists the calls in the order of their replies.
func (t *Tap) Calls() []*Call { return t.calls }

// clientConnection is a client's connection, which carries one HTTP/1.1 request at a time. The tap
// assumes that the header of each request and reply starts at the beginning of a write.
type clientConnection struct {
	call *Call
	http *httpConnection // nil if nobody wants signals
}

func (c *clientConnection) sentBytes(t *Tap, back bool, b []byte) {
	switch rest, isGet := bytes.CutPrefix(b, []byte("GET ")); {
	case !back && isGet:
		target, _, _ := bytes.Cut(rest, []byte(" "))
		c.call = &Call{Target: string(target), From: t.report.now}
	case !back:
		c.call = nil
	case c.call == nil:
	case c.call.To > 0:
		c.call.To = t.report.now
	case bytes.HasPrefix(b, []byte("HTTP/1.1 200")):
		c.call.To, t.calls = t.report.now, append(t.calls, c.call)
	}
}
