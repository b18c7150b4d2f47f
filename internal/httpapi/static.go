package httpapi

import (
	"io"
	"net/http"
	"strings"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/console"
	"github.com/kvorum/kvorum/internal/httpio"
)

func serveOpenAPI(w http.ResponseWriter, _ *http.Request) error {
	w.Header()["Content-Type"] = []string{"application/yaml" + wire.CharsetUTF8}
	w.Header()[wire.HeaderOutcome] = []string{string(wire.Applied)}
	// an error means that the client has disconnected
	_ = httpio.SendBody(w, -1, func(out io.Writer) error {
		// Hide the reader's WriteTo method, which would copy the whole document at once.
		_, err := io.Copy(out, struct{ io.Reader }{strings.NewReader(wire.OpenAPI())})
		return err
	})
	return nil
}

// serveConsoleFile needs no token: the files are the same for all clusters.
func serveConsoleFile(w http.ResponseWriter, req *http.Request) error {
	content, contentType, found := console.File(mux.Vars(req)["file"])
	if !found {
		return wire.Errorf(wire.CodeNoSuchPath, "the console has no such file: open %s", pathConsole)
	}
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Content-Security-Policy", console.SecurityPolicy)
	h.Set(wire.HeaderOutcome, string(wire.Applied))
	_ = httpio.WriteBody(w, content) // an error means that the client has disconnected
	return nil
}
