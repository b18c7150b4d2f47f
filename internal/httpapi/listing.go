package httpapi

import (
	"net/http"
	"strconv"

	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

type listingHandler struct {
	service  kv.Service
	auth     *auth.Authorizer
	budget   *budget.Budget
	sessions sessions
}

// serve sends a page of rows. A failure before the first line is an ordinary reply; a later one is
// in the last line.
func (h listingHandler) serve(w http.ResponseWriter, req *http.Request) error {
	query, err := parseListing(req)
	if err != nil {
		return err
	}
	// Early, since the listing takes memory, and an error of the session may name the cluster.
	if err := h.auth.CheckRead(req.Context(), query.Prefix); err != nil {
		return err
	}
	if query.Session, err = h.sessions.read(req); err != nil {
		return err
	}
	held := h.budget.Holder()
	defer held.Close()
	if err := httpio.TakeMemory(held, httpio.StreamBytes); err != nil {
		return err
	}
	listing, err := h.service.Scan(req.Context(), query)
	if err != nil {
		return err
	}
	defer listing.Close()
	h.sessions.write(w, listing.Session())
	stream := httpio.NewStream(w)
	end := stream.Rows(listing)
	end.Cursor = listing.Cursor()
	_ = stream.End(end) // an error: the client has disconnected
	return nil
}

func parseListing(req *http.Request) (query kv.ScanQuery, err error) {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "a listing", "prefix", "limit", "cursor", "consistency", "max_stale")
	if err != nil {
		return query, err
	}
	query = kv.ScanQuery{Prefix: []byte(values.Get("prefix")), Cursor: values.Get("cursor"), Limit: wire.DefaultListLimit}
	if values.Has("limit") {
		query.Limit, err = strconv.Atoi(values.Get("limit"))
	}
	switch {
	case err != nil || query.Limit < 1 || query.Limit > wire.MaxListLimit:
		return query, wire.Invalid("limit %s is not a number from 1 to %d", kv.Quote(values.Get("limit")), wire.MaxListLimit)
	case values.Has("cursor") && query.Cursor == "":
		return query, wire.Invalid("cursor is empty: leave it out to begin a listing; the last line of a listing that is complete has none")
	}
	query.Consistency, query.MaxStale, err = parseConsistency(values)
	return query, err
}
