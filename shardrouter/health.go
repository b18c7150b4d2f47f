package shardrouter

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

// health makes the handler of a health check. reasons returns why the check fails: with none the
// reply is 200, otherwise 503.
// The limiter does not count these requests: a node under load is alive.
func (r *Router) health(check string, reasons func(*http.Request) []string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		start := time.Now()
		r.ids.Name(w, req)
		if err := httpio.Allow(w, req, http.MethodGet); err != nil {
			r.fail(w, req, "health", err, start)
			return
		}
		if who := callerOf(req.Context()); !r.cfg.Access.PublicHealth && who.mayAnything() != nil {
			r.fail(w, req, "health", who.mayAnything(), start)
			return
		}
		if failed := reasons(req); len(failed) > 0 {
			// Not counted as a failed operation, and not logged: load balancers ask every second.
			httpio.Fail(w, wire.Errorf(wire.CodeNotReady, "not %s: %s", check, strings.Join(failed, "; ")))
			return
		}
		_ = httpio.WriteJSON(w, wire.Health{Status: check, Node: r.cfg.Self.Node})
	})
}

// notLive never gives reasons: a process that answers is alive.
func (r *Router) notLive(*http.Request) []string { return nil }

// notLeader says why the node does not lead the shard that the query names, or any shard without
// one. A leader must have applied an entry of its term.
func (r *Router) notLeader(req *http.Request) []string {
	if r.cfg.Local == nil {
		return []string{"a router leads no shard"}
	}
	wanted := req.URL.Query().Get("shard")
	for _, local := range r.locals() {
		c := local.Controller()
		if c.Leading() && (wanted == "" || wanted == strconv.FormatUint(uint64(c.Shard()), 10)) {
			return nil
		}
	}
	if wanted == "" {
		wanted = "any"
	}
	return []string{fmt.Sprintf("node %s does not lead shard %s", r.cfg.Self.Node, wanted)}
}
