package httpio

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// byteRanges is the only range unit that is supported. Others are ignored, as RFC 9110, 14.2,
// demands.
const byteRanges = "bytes="

// maxParts is how many parts of a value one reply can have. A request for more gets the whole
// value.
const maxParts = 32

// rangeOf gives the headers Range and If-Range of a GET; "" if the whole value is to be sent.
func rangeOf(h http.Header) (part, ifRange string) {
	given := h["Range"]
	if len(given) != 1 || len(given[0]) < len(byteRanges) || !strings.EqualFold(given[0][:len(byteRanges)], byteRanges) || strings.Count(given[0], ",") >= maxParts {
		return "", ""
	}
	if conditions := h["If-Range"]; len(conditions) > 0 {
		ifRange = strings.Join(conditions, ",") // more than one is none that can hold
	}
	return byteRanges + given[0][len(byteRanges):], ifRange
}

// writePart replies to a GET with a header Range. The headers that belong to the whole value are
// already set.
func writePart(w http.ResponseWriter, p *kv.Reply, req *kv.Request) {
	delete(w.Header(), "Content-Length")
	asked := &http.Request{Method: http.MethodGet, Header: http.Header{"Range": {withoutEmptyEnds(req.Range, len(p.Value))}}}
	if req.IfRange != "" {
		asked.Header["If-Range"] = []string{req.IfRange}
	}
	part := &partWriter{reply: w, header: maps.Clone(w.Header())}
	// other errors mean that the client has disconnected
	_ = SendBody(w, int64(len(p.Value)), func(out io.Writer) error {
		part.out = out
		http.ServeContent(part, asked, "", time.Time{}, bytes.NewReader(p.Value))
		if part.refused {
			return errNoPart // nothing may be sent yet
		}
		return part.err
	})
	if part.refused {
		w.Header()["Content-Range"] = []string{fmt.Sprintf("bytes */%d", len(p.Value))}
		problem := wire.NewProblem(wire.CodeRange, fmt.Sprintf("the value has %d bytes, and Range %s asks for none of them: ask for a part such as bytes=0-99, or leave Range out", len(p.Value), kv.Quote(req.Range)))
		problem.Outcome = wire.Applied // the read was answered
		problem.Write(w)
	}
}

// withoutEmptyEnds works around http.ServeContent, which serves "the last 0 bytes" although there
// is nothing to serve (RFC 9110, 14.1.2). The range becomes one that begins behind the value's end:
// that is refused as it should be.
func withoutEmptyEnds(asked string, size int) string {
	parts := strings.Split(strings.TrimPrefix(asked, byteRanges), ",")
	for i, part := range parts {
		first, length, _ := strings.Cut(part, "-")
		if n, err := strconv.Atoi(strings.TrimSpace(length)); err == nil && strings.TrimSpace(first) == "" && n == 0 {
			parts[i] = fmt.Sprintf("%d-", size)
		}
	}
	return byteRanges + strings.Join(parts, ",")
}

var errNoPart = errors.New("the range cannot be satisfied")

// partWriter is the ResponseWriter for http.ServeContent. It holds back its refusal, which has no
// problem body and removes headers.
type partWriter struct {
	reply   http.ResponseWriter
	header  http.Header
	out     io.Writer
	refused bool
	err     error
}

func (p *partWriter) Header() http.Header { return p.header }

func (p *partWriter) WriteHeader(status int) {
	if p.refused = status == http.StatusRequestedRangeNotSatisfiable; p.refused {
		return
	}
	maps.Copy(p.reply.Header(), p.header)
	p.reply.WriteHeader(status)
}

func (p *partWriter) Write(b []byte) (n int, err error) {
	if p.refused {
		return len(b), nil
	}
	n, err = p.out.Write(b)
	if err != nil {
		p.err = err
	}
	return n, err
}
