package httpapi

import (
	"fmt"
	"io"
	"math"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// byteRanges is the only range unit that is supported. Others are ignored: RFC 9110, 14.2.
const byteRanges = "bytes="

// parseRanges reads the headers Range and If-Range of a GET; nil if the whole value is to be sent,
// as it is for more than kv.MaxRanges. A malformed list selects nothing.
func parseRanges(h http.Header) *kv.Ranges {
	given := h["Range"]
	if len(given) != 1 || !strings.HasPrefix(strings.ToLower(given[0]), byteRanges) || strings.Count(given[0], ",") >= kv.MaxRanges {
		return nil
	}
	ranges := &kv.Ranges{}
	if condition := strings.Join(h["If-Range"], ","); condition != "" {
		ranges.IfRevision = kv.NoRevision // dates and weak tags never hold
		tag, weak, _, ok := cutTag(condition)
		if revision, known := revisionOf(tag); ok && known && !weak {
			ranges.IfRevision = revision
		}
	}
	for text := range strings.SplitSeq(given[0][len(byteRanges):], ",") {
		if b, ok := parseRange(text); ok {
			ranges.List = append(ranges.List, b)
		} else if textproto.TrimString(text) != "" {
			ranges.List = nil
			return ranges
		}
	}
	if len(ranges.List) == 0 {
		return nil
	}
	return ranges
}

// parseRange reads "first-last", "first-" or "-length".
func parseRange(text string) (b kv.ByteRange, ok bool) {
	first, last, ok := strings.Cut(text, "-")
	first, last = textproto.TrimString(first), textproto.TrimString(last)
	b = kv.ByteRange{First: -1, Last: math.MaxInt64}
	var errFirst, errLast error
	if first != "" {
		b.First, errFirst = strconv.ParseInt(first, 10, 64)
	}
	if last != "" || first == "" {
		b.Last, errLast = strconv.ParseInt(last, 10, 64)
	}
	return b, ok && errFirst == nil && errLast == nil && b.Last >= max(0, b.First)
}

// writeRanges sends the selected ranges, which p.Body has one after the other. The headers of the
// whole value are set already. asked is the header Range.
func writeRanges(w http.ResponseWriter, p *kv.Reply, selected []kv.ByteRange, asked string) error {
	h := w.Header()
	if len(selected) == 0 {
		h.Del("Content-Length")
		h.Set("Content-Range", fmt.Sprintf("bytes */%d", p.Size))
		problem := wire.NewProblem(wire.CodeRange, fmt.Sprintf("the value has %d bytes, and Range %s asks for none of them: ask for a part such as bytes=0-99, or leave Range out", p.Size, kv.Quote(asked)))
		problem.Outcome = wire.Applied // the read was answered
		problem.Write(w)
		return nil
	}
	length := selected[0].Length()
	if len(selected) == 1 {
		h.Set("Content-Range", contentRange(selected[0], p.Size))
	} else {
		length = makeMultipart(h, p, selected)
	}
	h["Accept-Ranges"] = bytesUnit
	h.Set("Content-Length", strconv.FormatInt(length, 10))
	w.WriteHeader(http.StatusPartialContent)
	return httpio.WriteValue(w, p, length)
}

// makeMultipart turns p.Body into multipart/byteranges (RFC 9110, 14.6), and returns its length.
func makeMultipart(h http.Header, p *kv.Reply, selected []kv.ByteRange) (length int64) {
	var pieces []io.Reader
	var between strings.Builder // writes to it cannot fail
	add := func(valueBytes int64) {
		pieces = append(pieces, strings.NewReader(between.String()), io.LimitReader(p.Body, valueBytes))
		length += int64(between.Len()) + valueBytes
		between.Reset()
	}
	parts := multipart.NewWriter(&between)
	for _, b := range selected {
		_, _ = parts.CreatePart(textproto.MIMEHeader{"Content-Range": {contentRange(b, p.Size)}, "Content-Type": octetStream})
		add(b.Length())
	}
	_ = parts.Close()
	add(0)
	h.Set("Content-Type", "multipart/byteranges; boundary="+parts.Boundary())
	p.Body = io.NopCloser(io.MultiReader(pieces...))
	return length
}

func contentRange(b kv.ByteRange, size int64) string {
	return fmt.Sprintf("bytes %d-%d/%d", b.First, b.Last, size)
}
