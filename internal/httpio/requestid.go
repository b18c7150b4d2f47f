package httpio

import (
	"crypto/rand"
	"encoding/hex"
	"net/http"
	"strconv"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
)

const maxRequestIDBytes = 128

// RequestIDs assigns an id to each request. It uses the client's own id if there is one, and
// otherwise generates an id that is unique across nodes and restarts.
type RequestIDs struct {
	prefix string
	last   atomic.Uint64
}

// NewRequestIDs returns a RequestIDs with a random prefix for its ids.
func NewRequestIDs() *RequestIDs {
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails: it ends the process if there is no randomness
	return &RequestIDs{prefix: hex.EncodeToString(random[:]) + "-"}
}

// Name returns the request's id and sets the reply's header. The client's own id is taken if it has
// 1 to 128 visible ASCII characters.
func (g *RequestIDs) Name(w http.ResponseWriter, r *http.Request) string {
	id := ""
	given := r.Header[wire.HeaderRequestID]
	if len(given) == 1 && len(given[0]) <= maxRequestIDBytes && visibleASCII(given[0]) {
		id = given[0]
	} else {
		var text [40]byte
		id = string(strconv.AppendUint(append(text[:0], g.prefix...), g.last.Add(1), 36))
	}
	w.Header()[wire.HeaderRequestID] = []string{id}
	return id
}

// visibleASCII reports whether s has at least one character and all are in '!'..'~'.
func visibleASCII(s string) bool {
	for i := 0; i < len(s); i++ {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return s != ""
}
