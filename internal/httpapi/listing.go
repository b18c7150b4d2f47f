package httpapi

import (
	"bytes"
	"cmp"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

type listingHandler struct {
	service kv.Service
	auth    *auth.Authorizer
	budget  *budget.Budget
	streams *httpio.StreamPool
}

// serve sends one page of a listing. A failure before the first line is sent as an ordinary error
// reply. A later failure is reported in the last line.
func (h listingHandler) serve(w http.ResponseWriter, req *http.Request) error {
	query, err := parseListing(req)
	if err != nil {
		return err
	}
	// Check the permission early, so that an unauthorized caller cannot use up the memory budget.
	if err := h.auth.CheckRead(req.Context(), query.Prefix); err != nil {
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
	stream := h.streams.Get(w)
	defer h.streams.Put(stream)
	w.Header().Add("Vary", "Accept")
	if quality(req, "application/json") > quality(req, "application/x-ndjson") {
		stream.AsDocument()
	}
	end := stream.Rows(listing)
	end.Cursor = listing.Cursor()
	if query.CountOnly {
		end.Count = int(listing.Count())
	}
	_ = stream.End(end) // an error means that the client has disconnected
	return nil
}

// quality returns the q value that the Accept header gives to mediaType, or 0 if the header does
// not name that type. Wildcards are ignored.
func quality(req *http.Request, mediaType string) float64 {
	for accepted := range strings.SplitSeq(strings.Join(req.Header["Accept"], ","), ",") {
		if name, parameters, _ := mime.ParseMediaType(accepted); name == mediaType {
			q, _ := strconv.ParseFloat(cmp.Or(parameters["q"], "1"), 64) // malformed: 0
			return q
		}
	}
	return 0
}

func parseListing(req *http.Request) (query kv.ScanQuery, err error) {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "a listing",
		"prefix", "limit", "cursor", "consistency", "max_stale", "start", "end", "reverse", "delimiter", "keys_only",
		"count", "snapshot")
	if err != nil {
		return query, err
	}
	flag := func(name string) bool {
		is, invalid := httpio.ParseBool(values, name)
		err = cmp.Or(err, invalid)
		return is
	}
	query.Consistency, query.MaxStale, err = parseConsistency(values)
	query.Reverse = flag("reverse")
	query.KeysOnly = flag("keys_only")
	query.CountOnly = flag("count")
	query.Snapshot = flag("snapshot")
	if err != nil {
		return query, err
	}
	query.Prefix, query.Delimiter = []byte(values.Get("prefix")), []byte(values.Get("delimiter"))
	query.Start, query.End = []byte(values.Get("start")), []byte(values.Get("end"))
	query.Cursor, query.Limit = values.Get("cursor"), wire.DefaultListLimit
	if values.Has("limit") {
		query.Limit, err = strconv.Atoi(values.Get("limit"))
	}
	if err != nil || query.Limit < 1 || query.Limit > wire.MaxListLimit {
		return query, wire.Invalid("limit %s is not a number from 1 to %d",
			kv.Quote(values.Get("limit")), wire.MaxListLimit)
	}
	return query, checkListing(&query, values)
}

// maxBoundBytes is one more than the longest key, because the bound just above a key is that key
// followed by a zero byte.
const maxBoundBytes = wire.MaxKeyBytes + 1

func checkListing(q *kv.ScanQuery, given url.Values) error {
	switch {
	case given.Has("cursor") && q.Cursor == "":
		return wire.Invalid(
			"cursor is empty: leave it out to begin a listing; the last line of a listing that is complete has none")
	case max(len(q.Start), len(q.End), len(q.Delimiter)) > maxBoundBytes:
		return wire.Invalid("start, end and delimiter have at most %d bytes each", maxBoundBytes)
	case len(q.End) > 0 && bytes.Compare(q.Start, q.End) > 0:
		return wire.Invalid("start is above end: exchange them; start is the lower bound, also with reverse")
	case q.CountOnly && (given.Has("limit") || q.Cursor != "" || len(q.Delimiter) > 0 || q.Reverse || q.KeysOnly):
		return wire.Invalid(
			"count counts all keys of prefix, start and end: leave out limit, cursor, delimiter, reverse and keys_only")
	case q.Snapshot && q.Cursor != "":
		return wire.Invalid(
			"a snapshot is one reply, and takes no cursor: raise limit (up to %d), or list a narrower range",
			wire.MaxListLimit)
	case q.Snapshot && q.Consistency != wire.Linearizable:
		return wire.Invalid("a snapshot is linearizable: leave out consistency and max_stale")
	}
	return nil
}
