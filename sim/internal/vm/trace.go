package vm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
	"time"

	"github.com/zeebo/xxh3"
)

// Trace computes a hash of everything that happens in a run, and can also save it. All VMs of
// a run share one trace.
type Trace struct {
	hash   hash.Hash
	buffer []byte
	keep   io.Writer
	count  uint64
}

// NewTrace returns an empty trace. If keep is not nil, it gets every record, RecordBytes bytes
// each.
func NewTrace(keep io.Writer) *Trace {
	return &Trace{hash: sha256.New(), buffer: make([]byte, 0, 1<<16), keep: keep}
}

// RecordBytes is the length of a record: simulated time, VM, system call, hash of the
// arguments, result.
const RecordBytes = 32

func (t *Trace) call(m *Machine, function uint32, args []uint64, result uint64) {
	if len(t.buffer)+RecordBytes > cap(t.buffer) {
		t.flush()
	}
	t.count++
	mixed := uint64(m.kernel.detail)
	m.kernel.detail = 0
	for _, a := range args {
		mixed = mixed*0x9E3779B97F4A7C15 + a + mixed>>29
	}
	b := t.buffer
	b = binary.LittleEndian.AppendUint64(b, uint64(m.Now()))
	b = binary.LittleEndian.AppendUint32(b, uint32(m.Number))
	b = binary.LittleEndian.AppendUint32(b, function)
	b = binary.LittleEndian.AppendUint64(b, mixed)
	t.buffer = binary.LittleEndian.AppendUint64(b, result)
}

// Note adds an event of the simulation itself.
func (t *Trace) Note(at int64, text string) {
	if len(t.buffer)+RecordBytes > cap(t.buffer) {
		t.flush()
	}
	t.count++
	b := binary.LittleEndian.AppendUint64(t.buffer, uint64(at))
	b = binary.LittleEndian.AppendUint64(b, ^uint64(0))
	b = binary.LittleEndian.AppendUint64(b, xxh3.HashString(text))
	t.buffer = binary.LittleEndian.AppendUint64(b, 0)
}

func (t *Trace) flush() {
	t.hash.Write(t.buffer)
	if t.keep != nil {
		_, _ = t.keep.Write(t.buffer) // an incomplete trace is noticed when traces are compared
	}
	t.buffer = t.buffer[:0]
}

// Sum is the SHA-256 of all records so far.
func (t *Trace) Sum() [sha256.Size]byte {
	t.flush()
	return [sha256.Size]byte(t.hash.Sum(nil))
}

// Count is the number of records so far.
func (t *Trace) Count() uint64 { return t.count }

// Record is one decoded record of a trace.
type Record struct {
	At        time.Duration // simulated time
	Machine   uint32        // Config.Number; not used for events of the simulation itself
	Function  string        // "" for an event of the simulation itself
	Arguments uint64        // hash of the arguments, or of the text of an event
	Result    uint64
}

// ParseRecord decodes RecordBytes bytes of a trace.
func ParseRecord(b []byte) Record {
	r := Record{
		At: time.Duration(binary.LittleEndian.Uint64(b)), Machine: binary.LittleEndian.Uint32(b[8:]),
		Arguments: binary.LittleEndian.Uint64(b[16:]), Result: binary.LittleEndian.Uint64(b[24:]),
	}
	if number := binary.LittleEndian.Uint32(b[12:]); number != ^uint32(0) {
		r.Function = FunctionName(number)
	}
	return r
}

func (r Record) String() string {
	if r.Function == "" {
		return fmt.Sprintf("%s: an event of the simulation (%016x)", r.At, r.Arguments)
	}
	return fmt.Sprintf("%s: VM %d calls %s (%016x) = %d", r.At, r.Machine, r.Function, r.Arguments, int64(r.Result))
}
