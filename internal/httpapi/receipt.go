package httpapi

import (
	"net/http"
	"strconv"

	"github.com/kvorum/kvorum/client/wire"
)

// headerValues formats several header values into one buffer, so that all of them together need
// only two allocations. The buffer is passed to each method instead of being a field, so that it
// can stay on the stack.
type headerValues struct {
	ends [8]int
	n    int
}

func (f *headerValues) uint(text []byte, v uint64) []byte {
	return f.cut(strconv.AppendUint(text, v, 10))
}

// cut marks the end of a value.
func (f *headerValues) cut(text []byte) []byte {
	f.ends[f.n] = len(text)
	f.n++
	return text
}

// values returns the formatted values in order, followed by extra empty elements.
func (f *headerValues) values(text []byte, extra int) []string {
	all := string(text)
	values := make([]string, f.n+extra)
	from := 0
	for i, end := range f.ends[:f.n] {
		values[i] = all[from:end]
		from = end
	}
	return values
}

// single returns the i-th value as a one-element slice for a header. The slice's capacity is
// limited, so that appending to it does not overwrite the next value.
func single(values []string, i int) []string { return values[i : i+1 : i+1] }

// writeReceipt sets the receipt's headers.
func writeReceipt(w http.ResponseWriter, c wire.Receipt) {
	var scratch [160]byte
	var f headerValues
	text := formatReceipt(c, scratch[:0], &f)
	setReceipt(w.Header(), c, f.values(text, 2))
}

const receiptValues = 4

func formatReceipt(c wire.Receipt, text []byte, f *headerValues) []byte {
	text = f.uint(text, uint64(c.Shard))
	text = f.uint(text, c.Epoch)
	text = f.uint(text, c.Term)
	return f.uint(text, c.Index)
}

// setReceipt sets the headers from the values of formatReceipt. It overwrites the last two elements
// of values, which must be unused.
func setReceipt(h http.Header, c wire.Receipt, values []string) {
	h[wire.HeaderShard] = single(values, 0)
	h[wire.HeaderEpoch] = single(values, 1)
	h[wire.HeaderTerm] = single(values, 2)
	h[wire.HeaderIndex] = single(values, 3)
	last := len(values) - 2
	values[last], values[last+1] = c.Node, c.ConsistencyHeader()
	h[wire.HeaderNode] = single(values, last)
	h[wire.HeaderConsistency] = single(values, last+1)
}
