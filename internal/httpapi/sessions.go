package httpapi

import (
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// sessions reads and writes the session tokens of clients. A token is a kv.Session with a seal that
// names the cluster: see wire.SealSession.
type sessions struct {
	cluster Cluster
	name    string                                   // of the cluster
	known   *atomic.Pointer[wire.ClusterFingerprint] // holds nil until the cluster has an id
}

func newSessions(cluster Cluster, name string) sessions {
	return sessions{cluster, name, new(atomic.Pointer[wire.ClusterFingerprint])}
}

func (s sessions) fingerprint() wire.ClusterFingerprint {
	if known := s.known.Load(); known != nil {
		return *known
	}
	fingerprint := wire.FingerprintOf(s.cluster.ClusterID())
	if fingerprint.HasID() {
		s.known.Store(&fingerprint)
	}
	return fingerprint
}

const sessionAdvice = "send back what a reply carried, unchanged, or leave it out and start a new one"

// read returns the session token of a client's request. Several tokens, on one line
// or more, are merged.
func (s sessions) read(req *http.Request) (kv.Session, error) {
	given := req.Header[wire.HeaderSession]
	if len(given) == 0 {
		return nil, nil
	}
	text := strings.Join(given, ",")
	if text == "" {
		return nil, wire.Invalid("Kvorum-Session is empty: %s", sessionAdvice)
	}
	var session kv.Session
	for text != "" {
		marks, cluster, rest, err := wire.OpenSession(text)
		if err != nil {
			return nil, wire.Invalid("Kvorum-Session is no token of this server, %v: %s", err, sessionAdvice)
		}
		if !cluster.Matches(s.fingerprint()) {
			return nil, wire.Errorf(wire.CodeSessionUnknown, "Kvorum-Session is of another cluster than this one (%q), or of one that had its name: leave it out and start a new one", s.name)
		}
		seen, err := kv.ParseSession(marks)
		if err != nil {
			return nil, wire.Invalid("%v", err)
		}
		session, text = session.Merge(seen), rest
	}
	return session, nil
}

// write puts a session token into the reply to a client.
func (s sessions) write(w http.ResponseWriter, session kv.Session) {
	w.Header()[wire.HeaderSession] = []string{string(wire.SealSession(session.Append(nil), 0, s.fingerprint()))}
}

// headerValues formats several header values into one text, which costs two allocations for all of
// them. The text is passed to each method instead of being a field, so that it can stay on the
// stack.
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

// values returns the formatted values in order, with capacity for extra more.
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

// single makes a header's value list of the i-th value. Its capacity ends there, so that appending
// to it does not overwrite the next value.
func single(values []string, i int) []string { return values[i : i+1 : i+1] }

// writeReceipt sets the receipt's headers, and the session token after this operation.
func (s sessions) writeReceipt(w http.ResponseWriter, c kv.Receipt, session kv.Session) {
	var scratch [160]byte
	var f headerValues
	text := formatReceipt(c, scratch[:0], &f, session, s.fingerprint())
	setReceipt(w.Header(), c, f.values(text, 2))
}

const receiptValues = 5

func formatReceipt(c kv.Receipt, text []byte, f *headerValues, session kv.Session, cluster wire.ClusterFingerprint) []byte {
	text = f.uint(text, uint64(c.Shard))
	text = f.uint(text, uint64(c.Epoch))
	text = f.uint(text, c.Term)
	text = f.uint(text, c.Index)
	from := len(text)
	text = session.AppendWith(text, c.Shard, c.Index)
	return f.cut(wire.SealSession(text, from, cluster))
}

// setReceipt sets the headers from the values of formatReceipt. values has capacity for two more.
func setReceipt(h http.Header, c kv.Receipt, values []string) {
	h[wire.HeaderShard] = single(values, 0)
	h[wire.HeaderEpoch] = single(values, 1)
	h[wire.HeaderTerm] = single(values, 2)
	h[wire.HeaderIndex] = single(values, 3)
	h[wire.HeaderSession] = single(values, 4)
	last := len(values) - 2
	values[last], values[last+1] = c.Node, c.Consistency
	h[wire.HeaderNode] = single(values, last)
	h[wire.HeaderConsistency] = single(values, last+1)
}
