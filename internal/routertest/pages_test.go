package routertest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/kvorum/kvorum/client"
)

// page is the reply to one request of a listing.
type page struct {
	Items    []client.Item
	Complete bool
	Cursor   string
}

// listWithoutClient follows the cursors of a listing itself, and asks another server for each page.
// The Go client would hide a page that repeats items of the previous page.
func (r *run) listWithoutClient(c call) {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return r.cluster.Dial(ctx, address)
	}}
	defer transport.CloseIdleConnections()
	c.Listing.Limit = 0
	o, l := c.Listing, &listing{call: c, began: r.now()}
	query := url.Values{"prefix": {o.Prefix}, "limit": {strconv.Itoa(cmp.Or(o.PageSize, 2))}}
	query.Set("reverse", strconv.FormatBool(o.Reverse))
	query.Set("keys_only", strconv.FormatBool(o.KeysOnly))
	for name, value := range map[string]string{"start": o.Start, "end": o.End, "delimiter": o.Delimiter} {
		if value != "" {
			query.Set(name, value)
		}
	}
	for pages := 0; pages <= maxKeys; pages++ {
		p, err := r.getPage(transport, r.endpoints[(c.Server+pages)%len(r.endpoints)]+"/v1/kv?"+query.Encode())
		if err != nil {
			r.fail(fmt.Errorf("page %d of the listing %+v: %w", pages, o, err))
		}
		if !p.Complete {
			return
		}
		l.items = append(l.items, p.Items...)
		if p.Cursor == "" {
			l.ended = r.now()
			r.addListing(l)
			r.coverage.add("listing without the client", 1)
			return
		}
		query.Set("cursor", p.Cursor)
	}
	r.fail(fmt.Errorf("a listing has more pages than there are keys: %v", l))
}

// getPage returns a page that is not complete if the server is temporarily unable to answer.
func (r *run) getPage(transport http.RoundTripper, address string) (p page, _ error) {
	request, err := http.NewRequestWithContext(r.ctx, http.MethodGet, address, nil)
	if err != nil {
		return p, err
	}
	request.Header.Set("Accept", "application/json")
	response, err := transport.RoundTrip(request)
	if err != nil {
		return p, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		err = json.NewDecoder(response.Body).Decode(&p)
	case http.StatusServiceUnavailable:
	default:
		err = fmt.Errorf("the reply has the status %s", response.Status)
	}
	return p, err
}
