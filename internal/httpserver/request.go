package httpserver

import (
	"io"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// withRequestChecks adds the checks that net/http leaves to handlers. It refuses HTTP/2 that was
// not agreed in a TLS handshake, and stops waiting for a body that the handler never asked for.
func withRequestChecks(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if tooLongForSlot(w, r) {
			return
		}
		_, expects := r.Header["Expect"]
		switch {
		case r.ProtoMajor > 1: // the connection preface of HTTP/2
			p := wire.NewProblem(wire.CodeInvalidRequest,
				"this connection speaks HTTP/1.1 only: HTTP/2 must be agreed in a TLS handshake")
			p.Status = http.StatusHTTPVersionNotSupported
			p.Write(w)
		case expects || r.ContentLength < 0:
			own := *r
			body := &watchedBody{ReadCloser: r.Body, request: r}
			own.Body, own.Trailer = body, nil
			next.ServeHTTP(w, &own)
			if expects && !body.begun {
				// The client waits for "100 Continue", which was never sent, so the body may never
				// come. Expire the read deadline so that net/http does not wait for it. This fails
				// only on a closed connection.
				_ = http.NewResponseController(w).SetReadDeadline(time.Now())
			}
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// watchedBody records whether the body was read. It also drops the trailers of a chunked body,
// which no handler needs and which net/http would keep in memory until the reply has been sent.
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
