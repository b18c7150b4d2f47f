package httpserver

import (
	"io"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// withRequestChecks does what net/http leaves to its handlers: it refuses HTTP/2, and ends the wait
// for a body that no handler wants.
func withRequestChecks(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if tooLongForPlace(w, r) {
			return
		}
		_, expects := r.Header["Expect"]
		switch {
		case r.ProtoMajor > 1: // the first words of HTTP/2
			p := wire.NewProblem(wire.CodeInvalidRequest, "this port speaks HTTP/1.1 only")
			p.Status = http.StatusHTTPVersionNotSupported
			p.Write(w)
		case expects || r.ContentLength < 0:
			own := *r
			body := &watchedBody{ReadCloser: r.Body, request: r}
			own.Body, own.Trailer = body, nil
			next.ServeHTTP(w, &own)
			if expects && !body.begun {
				// Nobody has asked for the body, so it may never come: net/http need not wait for
				// it.
				// fails only on a closed connection
				_ = http.NewResponseController(w).SetReadDeadline(time.Now())
			}
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// watchedBody knows whether it was read. It drops the trailers of a chunked body, which no handler
// needs, and which net/http would keep until the reply was sent.
type watchedBody struct {
	io.ReadCloser
	request *http.Request
	begun   bool
}

// Read implements io.Reader.
func (b *watchedBody) Read(p []byte) (int, error) {
	b.begun = true
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.request.Trailer = nil
	}
	return n, err
}
