package vm

import (
	"encoding/binary"
	"fmt"
	"time"
)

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
	return fmt.Sprintf("%s: machine %d calls %s (%016x) = %d", r.At, r.Machine, r.Function, r.Arguments, int64(r.Result))
}
