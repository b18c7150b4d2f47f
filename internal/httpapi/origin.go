package httpapi

import (
	"net/http"
	"net/url"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// originRule refuses requests from web pages of other origins. Any page that a user has open can
// send requests to every address that the user's computer can reach, including this server.
// Browsers reveal where a request comes from in the headers Sec-Fetch-Site and Origin, which pages
// cannot change. Other programs send neither header and are not affected.
type originRule struct {
	writes *http.CrossOriginProtection
	named  map[string]bool // the origins that the operator has allowed
}

// newOriginRule allows pages under the host names that the operator has given, which may include a
// port. The name localhost without a port is ignored, because any local program could serve pages
// there.
func newOriginRule(names []string) (originRule, error) {
	p := originRule{http.NewCrossOriginProtection(), map[string]bool{}}
	for _, name := range names {
		if name == "localhost" {
			continue
		}
		for _, scheme := range []string{"http://", "https://"} {
			if err := p.writes.AddTrustedOrigin(scheme + name); err != nil {
				return p, err
			}
			p.named[scheme+name] = true
		}
	}
	return p, nil
}

// crossOriginHeaders are the request headers that pages of allowed origins may send. headerConsole
// must not be among them, because it authorizes writes with the console's cookie.
const crossOriginHeaders = "Authorization, Cache-Control, Content-Type, If-Match, If-None-Match, Last-Event-ID, " +
	wire.HeaderIdempotencyKey + ", " + wire.HeaderWriteID + ", " + wire.HeaderRequestID + ", " + wire.HeaderCluster

// shareReply lets a page of an allowed origin read the reply (WHATWG, Fetch, "CORS protocol"). It
// does not allow credentials such as cookies, so the page needs a token of its own.
func (p originRule) shareReply(h http.Header, req *http.Request) {
	from := req.Header["Origin"]
	if len(from) != 1 || !p.named[from[0]] {
		return
	}
	h.Set("Access-Control-Allow-Origin", from[0]) // Vary is not needed, because no reply may be cached
	h.Set("Access-Control-Expose-Headers", "*")
	if req.Method == http.MethodOptions {
		h.Set("Access-Control-Allow-Methods", "GET, HEAD, PUT, POST, DELETE")
		h.Set("Access-Control-Allow-Headers", crossOriginHeaders)
		h.Set("Access-Control-Max-Age", "600")
	}
}

func (p originRule) check(req *http.Request) error {
	h := req.Header
	from := h.Get("Origin")
	if from == "" && len(h["Sec-Fetch-Site"]) == 0 {
		// The request comes from a program or from an old browser. For a write, use the Referer
		// header to find its origin. Allow reads, because they also have a foreign Referer when the
		// user has simply followed a link.
		if reads(req) {
			return nil
		}
		from = originOf(h.Get("Referer"))
		if from == "" {
			return nil
		}
	}
	if followsLink(req) {
		return nil
	}
	// http.CrossOriginProtection allows all reads, because a page cannot see the replies. But a
	// page can still run a reply as a script, or put load on the server. So check a read as if it
	// were a write.
	asked := *req
	asked.Method = http.MethodPost
	if len(h["Origin"]) == 0 && from != "" {
		asked.Header = http.Header{"Origin": {from}}
	}
	if p.writes.Check(&asked) == nil {
		return nil
	}
	if from != "" {
		from = " (" + kv.Quote(from) + ")"
	}
	return wire.Errorf(wire.CodeForeignPage, "the request comes from a web page of another origin%s: "+
		"only pages that this server itself serves may send requests; "+
		"to allow those under a name of yours, start the server with --allowed-hosts", from)
}

func reads(req *http.Request) bool {
	return req.Method == http.MethodGet || req.Method == http.MethodHead
}

// originOf is the origin of a page's address, "" if there is none.
func originOf(page string) string {
	at, err := url.Parse(page)
	if page == "" || err != nil || at.Host == "" {
		return ""
	}
	return at.Scheme + "://" + at.Host
}

// followsLink reports whether the request is a top-level navigation in a browser, such as a user
// following a link.
func followsLink(req *http.Request) bool {
	return reads(req) && req.Header.Get("Sec-Fetch-Mode") == "navigate" &&
		req.Header.Get("Sec-Fetch-Dest") == "document"
}
