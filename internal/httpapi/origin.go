package httpapi

import (
	"net/http"
	"net/url"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// originRule refuses requests of web pages from other origins. Any page that somebody has open may
// send requests to every address that their computer reaches, this server included. Browsers say so
// in the headers Sec-Fetch-Site and Origin, which pages cannot change. Other programs send neither
// header and are not affected.
type originRule struct {
	writes *http.CrossOriginProtection
	named  map[string]bool // the origins that the operator has allowed
}

// newOriginRule allows pages under the host names that the operator has given, with or without a
// port. localhost without a port is not enough: any local program may serve pages there.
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

// crossOriginHeaders are the request headers of the API. headerConsole must not be among them.
const crossOriginHeaders = "Authorization, Cache-Control, Content-Type, If-Match, If-None-Match, Last-Event-ID, " +
	wire.HeaderIdempotencyKey + ", " + wire.HeaderRequestID + ", " + wire.HeaderCluster

// shareReply lets a page of a named origin read the reply (WHATWG, Fetch, "CORS protocol"). It
// allows no cookies, so the page needs a token of its own.
func (p originRule) shareReply(h http.Header, req *http.Request) {
	from := req.Header["Origin"]
	if len(from) != 1 || !p.named[from[0]] {
		return
	}
	h.Set("Access-Control-Allow-Origin", from[0]) // no Vary is needed: caches may store no reply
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
		// A browser that sends neither header is old. For a write the header Referer tells where it
		// comes from. Reads have a Referer also when the user followed a link, so they are allowed.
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
	// The standard library lets all reads pass, since pages can't see the replies. But they can run
	// one as a script, and make the server work. So reads are judged as writes are.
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
	return wire.Errorf(wire.CodeForeignPage, "the request comes from a web page of another origin%s: only pages that this server itself serves may send requests; "+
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

// followsLink reports whether a user opens the address in a browser, by a link or otherwise.
func followsLink(req *http.Request) bool {
	return reads(req) && req.Header.Get("Sec-Fetch-Mode") == "navigate" && req.Header.Get("Sec-Fetch-Dest") == "document"
}
