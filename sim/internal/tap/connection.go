package tap

import (
	"errors"
	"fmt"
)

// connection is one connection between two nodes, in both directions.
type connection struct {
	report   *reporter
	shards   *shardSet
	keys     tlsKeys
	greeting hello
	shard    *shard    // nil until the handshake
	ignored  bool      // not a Raft connection, refused, or impossible to decode
	there    direction // from the node that opened the connection
	back     direction
	pending  []*request // requests without a reply, the oldest first
	replied  uint64     // highest term in a reply on this connection
	snapshot *incoming
	commit   struct{ term, index uint64 } // last commit index that was sent here
	// questions holds, for a control connection, the unanswered read requests by their number.
	questions map[uint64]readQuestion
	http      *httpConnection // nil if nobody wants signals
	tls       *tlsConnection  // nil if it is not encrypted
}

// direction holds the bytes of one side that are not decoded yet.
type direction struct {
	buf     []byte
	scan    scanner
	greeted bool
	kind    int    // requests only: the kind of the next request, or -1 before its first byte
	err     string // replies only: the error text that precedes the reply
	hasErr  bool
	skip    int64 // requests only: the remaining bytes of a snapshot

	sent, arrived int64
	parts         []part // parts that have not arrived completely
	whole         int64  // number of arrived bytes that belong to complete parts
	underWay      []underWay
}

// part is a message or a snapshot.
type part struct {
	end      int64 // offset of the part's end in the byte stream
	snapshot bool
}

// came records that n more bytes have arrived.
func (d *direction) came(n int) {
	d.arrived += int64(n)
	for len(d.parts) > 0 && d.parts[0].end <= d.arrived {
		d.whole, d.parts = d.parts[0].end, d.parts[1:]
	}
}

// broken reports whether a part has arrived incompletely, and whether it is a snapshot.
func (d *direction) broken() (within, snapshot bool) {
	within = d.arrived > d.whole
	return within, within && ((len(d.parts) > 0 && d.parts[0].snapshot) || (len(d.parts) == 0 && d.skip > 0))
}

// incoming is a snapshot that is being sent.
type incoming struct {
	q    *request
	data []byte
}

func newConnection(t *Tap) *connection {
	return &connection{
		report:    t.report,
		shards:    t.shards,
		keys:      t.keys,
		there:     direction{kind: -1},
		back:      direction{kind: -1},
		questions: map[uint64]readQuestion{},
	}
}

// sentBytes decrypts more bytes of one direction if necessary, and decodes them.
func (c *connection) sentBytes(back bool, b []byte) {
	if c.tls == nil && !back && !c.there.greeted && len(c.there.buf) == 0 && b[0] == recordHandshake {
		c.tls = &tlsConnection{keys: c.keys}
		c.report.reach("connection with TLS")
	}
	if c.tls != nil {
		var err error
		if b, err = c.tls.decrypt(back, b); err != nil && !c.ignored {
			c.report.fail("raft-protocol", fmt.Sprintf(
				"what %s sends on connection of %s to %s cannot be decrypted: %v",
				side(back), c.greeting.from, c.greeting.to, err))
			c.ignore()
		}
	}
	if len(b) > 0 && c.greeting.kind == kindAPI && c.back.greeted {
		c.report.sentHTTP(c.http, back, b)
	}
	if len(b) > 0 {
		c.feed(back, b)
	}
}

// cameEncrypted records that n more encrypted bytes have arrived.
func (c *connection) cameEncrypted(back bool, n int) {
	d, encrypted := &c.there, &c.tls.there
	if back {
		d, encrypted = &c.back, &c.tls.back
	}
	if plain := encrypted.came(n); plain > d.arrived {
		d.came(int(plain - d.arrived))
	}
}

// feed decodes more bytes of one direction.
func (c *connection) feed(back bool, b []byte) {
	d := &c.there
	if back {
		d = &c.back
	}
	d.sent += int64(len(b))
	if c.ignored {
		return
	}
	d.buf = append(d.buf, b...)
	step := c.dialer
	if back {
		step = c.listener
	}
	for len(d.buf) > 0 && !c.ignored {
		snapshot := d.skip > 0
		n, err := step(d)
		if err != nil {
			c.report.fail("raft-protocol", fmt.Sprintf("what %s sends on connection of %s to %s cannot be decoded: %v",
				side(back), c.greeting.from, c.greeting.to, err))
			c.ignore()
			return
		}
		if n == 0 || c.ignored {
			return
		}
		d.buf = d.buf[n:]
		if d.kind < 0 && !d.hasErr && (d.skip == 0 || !snapshot) {
			d.parts = append(d.parts, part{d.sent - int64(len(d.buf)), snapshot})
		}
	}
	if len(d.buf) == 0 {
		d.buf = nil
	}
}

func side(back bool) string {
	if back {
		return "the listener"
	}
	return "the dialer"
}

func (c *connection) ignore() {
	c.ignored = true
	c.there.buf, c.back.buf = nil, nil
}

// dialer decodes the next message of the node that opened the connection. It returns its length, or
// 0 if it is not complete.
func (c *connection) dialer(d *direction) (int, error) {
	switch {
	case !d.greeted:
		payload, n, ok, err := frame(d.buf, typeHello)
		if !ok || err != nil {
			return 0, err
		}
		d.greeted = true
		if c.greeting, err = decodeHello(payload); err != nil {
			return 0, err
		}
		if c.greeting.kind != kindRaft {
			return n, nil
		}
		c.shard = c.shards.get(c.greeting.shard)
		return n, nil
	case c.greeting.kind == kindControl:
		return c.controlRequest(d.buf), nil
	case c.greeting.kind != kindRaft: // on other connections, only the replies matter
		return len(d.buf), nil
	case d.skip > 0:
		n := int(min(d.skip, int64(len(d.buf))))
		d.skip -= int64(n)
		c.snapshot.data = append(c.snapshot.data, d.buf[:n]...)
		if d.skip == 0 {
			c.shard.snapshotSent(c.snapshot)
			c.snapshot = nil
		}
		return n, nil
	case d.kind < 0:
		if d.buf[0] > requestPreVote {
			return 0, fmt.Errorf("no request has the number %d", d.buf[0])
		}
		d.kind = int(d.buf[0])
		return 1, nil
	}
	n, err := d.scan.next(d.buf)
	if n == 0 || err != nil {
		return 0, err
	}
	q, err := c.report.decoder.request(byte(d.kind), d.buf[:n])
	if err != nil {
		return 0, err
	}
	d.kind = -1
	c.record(q.recorded(), n+int(q.Size))
	return n, c.requested(q)
}

func (c *connection) requested(q *request) error {
	q.from, q.to = c.greeting.from, c.greeting.to
	if string(q.ID) != q.from || string(q.Addr) != q.from {
		return fmt.Errorf("%s speaks for %q at %q", q.from, q.ID, q.Addr)
	}
	if q.kind == installSnapshot && q.Size > 0 {
		c.there.skip = q.Size
		c.snapshot = &incoming{q: q}
	}
	if len(c.pending) > 0 {
		c.report.reach("pipelined request")
	}
	c.pending = append(c.pending, q)
	c.shard.requested(c, q)
	return nil
}

// progressByte is what the receiver of a long request sends between two replies.
const progressByte = 0xc1

// listener decodes the next message of the other node. It returns its length, or 0 if it is not
// complete.
func (c *connection) listener(d *direction) (int, error) {
	if !d.greeted {
		payload, n, ok, err := frame(d.buf, typeAnswer)
		if !ok || err != nil {
			return 0, err
		}
		d.greeted = true
		node, yes, err := decodeAnswer(payload)
		switch {
		case err != nil:
			return 0, err
		case !yes:
			c.report.reach("handshake refused")
			c.ignore()
		case c.greeting.kind == kindControl:
		case c.greeting.kind != kindRaft:
			c.ignore()
		case c.shard == nil || node != c.greeting.to:
			return 0, fmt.Errorf("%q let a connection to %q in", node, c.greeting.to)
		}
		return n, nil
	}
	if c.greeting.kind == kindControl {
		return c.controlled(d.buf), nil
	}
	if !d.hasErr && d.buf[0] == progressByte {
		c.report.reach("progress of a long message reported")
		return 1, nil
	}
	n, err := d.scan.next(d.buf)
	if n == 0 || err != nil {
		return 0, err
	}
	if !d.hasErr {
		d.err, err = c.report.decoder.text(d.buf[:n])
		d.hasErr = true
		return n, err
	}
	d.hasErr = false
	r, err := c.report.decoder.reply(d.buf[:n])
	if err != nil {
		return 0, err
	}
	if len(c.pending) == 0 {
		return 0, errors.New("a reply that nobody asked for")
	}
	q := c.pending[0]
	c.pending = c.pending[1:]
	if r != nil && len(r.ID) > 0 && string(r.ID) != q.to {
		// hashicorp/raft sends no name in the reply to InstallSnapshot
		return 0, fmt.Errorf("%s speaks for %q", q.to, r.ID)
	}
	c.record(q.recordedReply(r), n)
	c.shard.replied(c, q, r, d.err)
	return n, nil
}

// closed is called when nothing more can be sent. Open requests may still be executed, but their
// replies are lost.
func (c *connection) closed() {
	if c.shard == nil {
		return
	}
	if c.there.sent > c.there.arrived || c.back.sent > c.back.arrived {
		c.report.reach("connection ended with bytes under way")
	}
	if c.ignored {
		return
	}
	switch within, snapshot := c.there.broken(); {
	case snapshot:
		c.report.reach("snapshot stream cut midway")
	case within:
		c.report.reach("connection ended within a request")
	}
	if within, _ := c.back.broken(); within {
		c.report.reach("connection ended within a reply")
	}
	for _, q := range c.pending {
		c.report.reach("request never answered")
		if q.kind == requestVote {
			c.report.reach("vote request never answered")
		}
		if len(q.Entries) > 0 {
			c.report.reach("entries sent and never acknowledged")
		}
	}
	c.shard.known.orphaned(c.pending)
	c.pending = nil
	c.ignore()
}
