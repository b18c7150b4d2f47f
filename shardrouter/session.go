package shardrouter

import (
	"context"
	"net/http"
	"strings"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// Clients get session tokens with a seal (see wire.SealSession); replicas give and take bare marks,
// as they did before there were seals: so nodes of both versions understand each other.

const sessionAdvice = "send back what a reply carried, unchanged, or leave it out and start a new one"

// sessionOf reads and checks the session token of a client's request. Several tokens, on one line
// or more, are merged.
func (r *Router) sessionOf(ctx context.Context, h http.Header) (kv.Session, error) {
	given := h[wire.HeaderSession]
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
		if !cluster.Matches(r.routing().fingerprint) {
			return nil, wire.Errorf(wire.CodeSessionUnknown, "Kvorum-Session is of another cluster than this one (%q), or of one that had its name: leave it out and start a new one", r.cfg.Self.Cluster)
		}
		seen, err := kv.ParseSession(marks)
		if err != nil {
			return nil, wire.Invalid("%v", err)
		}
		session, text = session.Merge(seen), rest
	}
	return session, r.checkSession(ctx, session)
}

// setSession puts a session token into the reply to a client.
func (r *Router) setSession(w http.ResponseWriter, session kv.Session) {
	w.Header()[wire.HeaderSession] = []string{string(wire.SealSession(session.Append(nil), 0, r.routing().fingerprint))}
}

// seal turns the session of another node's reply into a client's token.
func (r *Router) seal(h http.Header) {
	if marks := h[wire.HeaderSession]; len(marks) == 1 {
		h[wire.HeaderSession] = []string{string(wire.SealSession([]byte(marks[0]), 0, r.routing().fingerprint))}
	}
}
