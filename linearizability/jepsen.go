package linearizability

import (
	"io"
	"strings"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// jepsenKey is the key of the operations in a history of a single register.
const jepsenKey = "register"

// ReadEDN reads a history of registers as Jepsen writes it: maps like {:process 0, :type :invoke,
// :f :cas, :value [1 2]}, one after another or in one vector. README.md lists the allowed members.
// The order of the maps determines the order of the events; :time, in nanoseconds, is used only
// where it agrees with that order. Operations of :nemesis become annotations. Errors include the
// line number.
func ReadEDN(r io.Reader) (History, error) { return readJepsen(r, format.ReadJepsen) }

// ReadJepsenJSON is ReadEDN for the same history in JSON: objects like {"process":0,
// "type":"invoke","f":"cas","value":[1,2]}, one after another or in one array.
func ReadJepsenJSON(r io.Reader) (History, error) { return readJepsen(r, format.ReadJepsenJSON) }

// IsJepsenJSON reports whether a file with this beginning is a Jepsen history in JSON, of registers
// or of transactions. It returns false for every file that ReadHistory can read.
func IsJepsenJSON(beginning []byte) bool { return format.IsJepsenJSON(beginning) }

func readJepsen(r io.Reader, read func(io.Reader, func(format.JepsenEvent) error) error) (History, error) {
	j := &jepsen{pending: map[int]invocation{}, history: History{Model: Register}}
	if err := read(r, j.event); err != nil {
		return History{}, err
	}
	j.nemesis.end(j.now)
	j.history.Annotations = j.nemesis.annotations
	return j.history, nil
}

type jepsen struct {
	now     int64
	pending map[int]invocation // by process
	nemesis nemesis
	history History
}

// invocation is an operation that has not completed.
type invocation struct {
	index int // of the operation in the history
	f     format.EDNAtom
	keyed bool // the key is in :key, so :value is the value alone
	key   string
	value any
}

// event adds one map of the history.
func (j *jepsen) event(e format.JepsenEvent) error {
	j.now = e.Time
	switch {
	case e.Nemesis:
		j.nemesis.event(e.Members, j.now)
		return nil
	case e.Type == ":invoke":
		return j.invoke(e.Process, e.Members)
	}
	return j.complete(e.Process, e.Type, e.Members)
}

// nemesis turns the operations of Jepsen's nemesis into annotations. The history has each operation
// twice, when it starts and when it is done. Some operations start a fault that another one ends,
// such as :start-partition and :stop-partition.
type nemesis struct {
	annotations []Annotation
	running     string         // :f of the operation in progress; "" if there is none
	current     int            // index of the running operation's annotation
	lasting     map[string]int // index of the annotation of each fault that has not ended
}

// faultOf returns the fault that the nemesis operation f concerns, and whether f starts it, ends
// it, or both.
func faultOf(f string) (fault string, starts, ends bool) {
	f = strings.TrimPrefix(f, ":")
	if fault, ok := strings.CutPrefix(f, "start-"); ok {
		return fault, true, false
	}
	if fault, ok := strings.CutPrefix(f, "stop-"); ok {
		return fault, false, true
	}
	switch f {
	case "kill", "pause":
		return f, true, false
	case "resume":
		return "pause", false, true
	case "start": // starts an unnamed fault; after a kill it restarts the nodes instead (see event)
		return "", true, true
	case "stop":
		return "", false, true
	}
	return f, false, false
}

// event adds one map of the history.
func (n *nemesis) event(m format.EDNMap, now int64) {
	f := format.EDNText(m.Get(":f"))
	if n.running == f {
		n.done(f, m.Get(":value"), now)
		return
	}
	n.running = f
	fault, starts, ends := faultOf(f)
	if f == ":start" {
		if _, killed := n.lasting["kill"]; killed {
			fault, starts = "kill", false
		}
	}
	if i, lasting := n.lasting[fault]; lasting && (starts || ends) {
		n.annotations[i].End = now
		delete(n.lasting, fault)
		if !starts {
			n.current = i // the fault lasts until this operation is done
			return
		}
	}
	n.current = len(n.annotations)
	n.annotations = append(n.annotations, Annotation{
		Kind:  "fault",
		Text:  f + valueText(m.Get(":value")),
		Node:  ":nemesis",
		Start: now,
	})
	if starts {
		if n.lasting == nil {
			n.lasting = map[string]int{}
		}
		n.lasting[fault] = n.current
	}
}

// done ends the running operation and adds its result to the annotation.
func (n *nemesis) done(f string, value any, now int64) {
	n.running = ""
	a := &n.annotations[n.current]
	a.End = now
	if text := valueText(value); strings.HasPrefix(a.Text, f) && !strings.HasSuffix(a.Text, text) {
		a.Text += text
	}
}

// end is called at the end of the history, and extends the faults that no operation has ended until
// now. A kill or pause is not extended; its annotation ends when its operation was done.
func (n *nemesis) end(now int64) {
	for fault, i := range n.lasting {
		if fault != "kill" && fault != "pause" {
			n.annotations[i].End = now
		}
	}
}

// maxShownNemesis limits the text of one value, bytes.
const maxShownNemesis = 200

func valueText(v any) string {
	if v == nil {
		return ""
	}
	return " " + format.Clip(format.EDNText(v), maxShownNemesis)
}
