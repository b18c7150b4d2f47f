package tap

import (
	"encoding/binary"
	"errors"

	"github.com/kvorum/kvorum/client/wire"
)

// A handshake frame on kvorum's peer port consists of a magic number, a version, a type, a length
// and a payload. The tap deliberately does not share this code with kvorum.
const (
	magic      = "kvrm"
	frameHead  = 8
	typeHello  = 1
	typeAnswer = 2
	kindRaft   = 1
	kindAPI    = 2
)

var errHandshake = errors.New("malformed handshake")

// hello says which node opens a connection to which other node, and for what.
type hello struct {
	kind  byte
	shard wire.Shard
	from  string
	to    string
}

// frame decodes the handshake frame at the start of b. ok is false if b is too short.
func frame(b []byte, want byte) (payload []byte, size int, ok bool, err error) {
	if n := min(len(b), len(magic)); string(b[:n]) != magic[:n] {
		return nil, 0, false, errHandshake
	}
	if len(b) < frameHead {
		return nil, 0, false, nil
	}
	if b[5] != want { // b[4] is the version, which the nodes check themselves
		return nil, 0, false, errHandshake
	}
	size = frameHead + int(binary.BigEndian.Uint16(b[6:]))
	if len(b) < size {
		return nil, 0, false, nil
	}
	return b[frameHead:size], size, true, nil
}

// fields reads a payload. bad is set if something is missing.
type fields struct {
	b   []byte
	bad bool
}

func (f *fields) take(n int) []byte {
	if f.bad || n > len(f.b) {
		f.bad = true
		return make([]byte, min(n, 8))
	}
	t := f.b[:n]
	f.b = f.b[n:]
	return t
}

func (f *fields) shard() wire.Shard { return wire.Shard(binary.BigEndian.Uint32(f.take(4))) }

func (f *fields) text() string {
	n := int(f.take(1)[0])
	t := f.take(n)
	if f.bad {
		return ""
	}
	return string(t)
}

// identity reads the identity of a node: cluster, shard, name, disk and cluster id.
func (f *fields) identity() (shard wire.Shard, node string) {
	_ = f.text()
	shard = f.shard()
	node = f.text()
	_, _ = f.text(), f.text()
	return shard, node
}

func decodeHello(b []byte) (hello, error) {
	f := fields{b: b}
	h := hello{kind: f.take(1)[0]}
	h.shard, h.from = f.identity()
	_ = f.shard()
	h.to = f.text()
	if f.bad || len(f.b) > 0 {
		return hello{}, errHandshake
	}
	return h, nil
}

// decodeAnswer returns the name of the other node, and whether it accepts the connection.
func decodeAnswer(b []byte) (node string, yes bool, err error) {
	f := fields{b: b}
	if reason := f.take(1)[0]; reason != 0 && !f.bad {
		return "", false, nil
	}
	_, node = f.identity()
	if f.bad || len(f.b) > 0 {
		return "", false, errHandshake
	}
	return node, true, nil
}
