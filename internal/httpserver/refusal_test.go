package httpserver

import (
	"io"
	"net/http"
	"strconv"
	"testing"
)

// A client chooses the bytes of a value, and can keep its request incomplete.
func TestValueIsNotTakenForAnErrorReply(t *testing.T) {
	for _, value := range []string{"x" + bareHeaders, "012345678417", "HTTP/1.1 417 x", "HTTP/1.1 400 Bad Request" + bareHeaders} {
		c := dial(t, serve(t, Options{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", strconv.Itoa(len(value)))
			_ = http.NewResponseController(w).Flush()
			_, _ = io.WriteString(w, value)
		})}))
		c.send("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: 1\r\n\r\n")
		if status, body := c.reply(); status != http.StatusOK || body != value {
			t.Errorf("%q became %d %q", value, status, body)
		}
	}
}

func FuzzExplain(f *testing.F) {
	f.Add([]byte("HTTP/1.1 400 Bad Request" + bareHeaders + "400 Bad Request: x"))
	f.Add([]byte("x" + bareHeaders))
	f.Fuzz(func(t *testing.T, written []byte) {
		if explain(written) != nil && string(written[:len("HTTP/1.1 ")]) != "HTTP/1.1 " {
			t.Errorf("%q is taken for a reply", written)
		}
	})
}
