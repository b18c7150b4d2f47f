package linearizability

import (
	"io"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// jepsenKey is the key of the operations in a history of a single register.
const jepsenKey = "register"

// ReadEDN reads a history of registers as Jepsen writes it: maps like {:process 0, :type :invoke,
// :f :cas, :value [1 2]}, one after another or in one vector. README.md lists what the members can
// be. The order of the maps is the order of the events; :time, in nanoseconds, is kept where it
// agrees with it. Operations of :nemesis become annotations. Errors name the line.
func ReadEDN(r io.Reader) (History, error) { return readJepsen(r, format.ReadJepsen) }

// ReadJepsenJSON is ReadEDN for the same history in JSON: objects like {"process":0,
// "type":"invoke","f":"cas","value":[1,2]}, one after another or in one array.
func ReadJepsenJSON(r io.Reader) (History, error) { return readJepsen(r, format.ReadJepsenJSON) }

// IsJepsenJSON reports whether a file that begins like this is a history of Jepsen in JSON, of
// registers or of transactions. It is false for all that ReadHistory can read.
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
