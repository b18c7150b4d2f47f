package format

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// JepsenEvent is one map of a history that Jepsen wrote: a client or the nemesis begins or ends an
// operation.
type JepsenEvent struct {
	Type    EDNAtom // :invoke, :ok, :fail or :info
	Process int     // the client, from 0 on; 0 in a history without :process
	Nemesis bool    // the event is from the nemesis, the part of Jepsen that causes faults, and not from a client
	Time    int64   // nanoseconds; it grows with each event
	Members EDNMap
}

// ReadJepsen calls yield for each map of a history. The maps may follow one another or be in one
// vector. Their order determines the order of the events; :time is used only where it agrees with
// that order. Errors, including those of yield, include the line number.
func ReadJepsen(r io.Reader, yield func(JepsenEvent) error) error {
	in := NewEDNReader(r)
	err := checkEDN(in)
	if err == nil {
		events := jepsenEvents{yield: yield}
		err = in.elements(events.add)
	}
	if err != nil {
		return fmt.Errorf("line %d: %w", in.line, err)
	}
	return nil
}

// jepsenEvents turns the maps of one history into events, whatever the syntax of the file is.
type jepsenEvents struct {
	yield func(JepsenEvent) error
	now   int64
	// Whether events of clients with and without :process were seen.
	named, unnamed bool
	open           bool // an invocation without :process has not completed
}

func (s *jepsenEvents) add(v any) error {
	e, err := jepsenEvent(v, s.now)
	if err == nil && !e.Nemesis {
		err = s.checkProcess(e)
	}
	if err != nil {
		return err
	}
	s.now = e.Time
	return s.yield(e)
}

// checkProcess allows events without :process only if no two operations overlap. Otherwise the
// reader would have to guess which invocation a completion belongs to, and a wrong guess could
// produce a false violation.
func (s *jepsenEvents) checkProcess(e JepsenEvent) error {
	named := e.Members.Get(":process") != nil
	s.named, s.unnamed = s.named || named, s.unnamed || !named
	invokes := e.Type == ":invoke"
	switch {
	case named && s.unnamed:
		return errors.New("an event with :process after events without it: all need it, or none")
	case named:
		return nil
	case s.named:
		return fmt.Errorf("an event without :process: it has %s; all need it, or none", e.Members.Names())
	case invokes && s.open:
		return errors.New(
			"operations without :process overlap: add :process, so that each completion can be matched " +
				"with its :invoke")
	case !invokes && !s.open:
		return fmt.Errorf("%s without :process must follow its :invoke, which says when the operation began", e.Type)
	}
	s.open = invokes
	return nil
}

// checkEDN returns an error for a file that is not EDN. The EDN reader's own errors would be hard
// to understand.
func checkEDN(r *EDNReader) error {
	if err := CheckEncoding(r.in); err != nil {
		return err
	}
	start, _ := r.in.Peek(64) // the next read returns the error again
	if bare := strings.TrimLeft(string(start), " \t\r\n["); strings.HasPrefix(strings.Replace(bare, " ", "", 1), `{"`) {
		return errors.New("this looks like JSON, not EDN: lincheck reads JSON lines with --format jsonl")
	}
	return nil
}

// latestTime is the upper limit for :time, so that adding 1 for each later event cannot overflow.
const latestTime = math.MaxInt64 / 4

// jepsenEvent reads one map. The event before it was at the time last.
func jepsenEvent(v any, last int64) (e JepsenEvent, err error) {
	m, ok := v.(EDNMap)
	if !ok {
		return e, fmt.Errorf("%s is not a map", EDNShort(v))
	}
	e = JepsenEvent{Time: last + 1, Members: m}
	if t, ok := m.Get(":time").(EDNAtom); ok {
		if n, err := strconv.ParseInt(string(t), 10, 64); err == nil && n < latestTime {
			e.Time = max(e.Time, n)
		}
	}
	process, kind := m.Get(":process"), m.Get(":type")
	e.Type, _ = kind.(EDNAtom)
	switch {
	case process == nil && kind == nil:
		return e, fmt.Errorf("an event without :type and without :process: it has %s", m.Names())
	case e.Type != ":invoke" && e.Type != ":ok" && e.Type != ":fail" && e.Type != ":info":
		return e, fmt.Errorf(":type %s is none of :invoke, :ok, :fail, :info", EDNShort(kind))
	case process == any(EDNAtom(":nemesis")):
		e.Nemesis = true
		return e, nil
	case process == nil:
		return e, nil
	}
	number, _ := process.(EDNAtom)
	e.Process, err = strconv.Atoi(string(number))
	switch {
	case err != nil: // skipping this client's operations could make a faulty store look correct
		return e, fmt.Errorf(":process %s is neither a client, which is a number up to %d, nor :nemesis",
			EDNShort(process), math.MaxInt)
	case e.Process < 0:
		return e, fmt.Errorf("process %d is negative", e.Process)
	}
	return e, nil
}
