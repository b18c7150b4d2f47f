package kv

import (
	"bytes"
	"io"
	"slices"

	"github.com/kvorum/kvorum/store"
)

// MaxRanges is how many byte ranges one get may ask for.
const MaxRanges = 32

// ByteRange is the bytes from position First to Last, both included. In a request, a First of -1
// means the last Last bytes.
type ByteRange struct{ First, Last int64 }

// Length is the number of bytes in a range that Select has returned.
func (b ByteRange) Length() int64 { return b.Last - b.First + 1 }

// Ranges are the bytes of a value that a get asks for.
type Ranges struct {
	List []ByteRange
	// IfRevision, unless 0, asks for the whole value if the key is at another revision.
	IfRevision store.Revision
}

// Select returns those of the ranges that a reply's value has, cut to its size. partial is false if
// the whole value is sent instead, which is also so if r is nil, if the value is empty, or if the
// ranges together are longer than the value.
func (r *Ranges) Select(reply *Reply) (selected []ByteRange, partial bool) {
	if r == nil || reply.Size == 0 || r.IfRevision != 0 && r.IfRevision != reply.Revision {
		return nil, false
	}
	for _, b := range r.List {
		if b.First < 0 {
			b = ByteRange{max(0, reply.Size-b.Last), reply.Size}
		}
		if b.First < reply.Size {
			selected = append(selected, ByteRange{b.First, min(b.Last, reply.Size-1)})
		}
	}
	return selected, totalLength(selected) <= reply.Size
}

func (r *Ranges) isValid() bool {
	return r == nil || len(r.List) <= MaxRanges &&
		!slices.ContainsFunc(r.List, func(b ByteRange) bool { return b.Last < max(0, b.First) })
}

func totalLength(ranges []ByteRange) (n int64) {
	for _, b := range ranges {
		n += b.Length()
	}
	return n
}

// setValue puts as much of a value into the reply as req asks for, without a copy.
func (p *Reply) setValue(req *Request, value []byte) {
	p.Size = int64(len(value))
	if selected, partial := req.Ranges.Select(p); partial {
		readers := make([]io.Reader, len(selected))
		for i, b := range selected {
			readers[i] = bytes.NewReader(value[b.First : b.Last+1])
		}
		p.Body = io.NopCloser(io.MultiReader(readers...))
	} else if req.Operation != Head {
		p.Value = value
	}
}

// Length is the number of bytes in the Value or Body of the reply to req.
func (p *Reply) Length(req *Request) int64 {
	if selected, partial := req.Ranges.Select(p); partial {
		return totalLength(selected)
	}
	if req.Operation == Head {
		return 0
	}
	return p.Size
}

// WantsWholeValue is false for a Head and for byte ranges, which a batch cannot have.
func (r *Request) WantsWholeValue() bool { return r.Operation != Head && r.Ranges == nil }
