package workload

import (
	"strings"

	lin "github.com/kvorum/kvorum/linearizability"
)

// maxElements is the length at which a list is full and the next one begins. Lists must stay short
// because the history contains every version.
const maxElements = 60

// growTries limits the attempts of the compare-and-set loop of one append.
const growTries = 6

// Elements returns the elements of a list's value, in order.
func Elements(value string) []string { return strings.Fields(value) }

// grow appends a unique element to a list by a compare-and-set loop: it reads, appends, and writes
// if nobody else wrote in between. If the outcome of the last write is unknown, only the history
// can show whether it took effect.
func (w *worker) grow() {
	i := w.random.IntN(len(w.Lists))
	for range growTries {
		read := &lin.Operation{Key: w.Lists[i], Client: w.number, Kind: lin.Get}
		w.execute(read)
		if read.Output.Result == "" {
			return
		}
		if len(Elements(read.Output.Value)) >= maxElements {
			i = (i + 1) % len(w.Lists)
			if i == 0 {
				return // the last list is full
			}
			continue
		}
		o := &lin.Operation{Key: w.Lists[i], Client: w.number, Kind: lin.CAS}
		if o.Input.Revision = read.Output.Revision; read.Output.Result == lin.Absent {
			o.Kind, o.Input.Revision = lin.Create, 0
		}
		w.fillWrite(o)
		element, _, _ := strings.Cut(o.Input.Value, ":")
		o.Input.Value = strings.TrimSpace(read.Output.Value + " " + element)
		w.execute(o)
		if o.Output.Result != lin.PreconditionFailed {
			return
		}
	}
}
