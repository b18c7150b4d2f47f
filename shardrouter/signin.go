package shardrouter

import (
	"fmt"
	"hash/crc32"
	"net/http"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

// headerConsole is on the requests of the console's scripts. A page of another origin cannot send
// it, because no reply allows that (CORS).
const headerConsole = "Kvorum-Console"

// signInState tells the console who uses it.
type signInState struct {
	HasTokens bool        `json:"has_tokens"` // false: everybody may do everything
	Name      string      `json:"name"`       // of the token; "" without one
	Rights    wire.Rights `json:"rights"`
}

// serveSignIn says who the caller is (GET), exchanges a token for a cookie (POST), or has the
// browser delete the cookie (DELETE).
func (r *Router) serveSignIn(w http.ResponseWriter, req *http.Request) error {
	who := callerOf(req.Context())
	if who == nil {
		return httpio.WriteJSON(w, signInState{Rights: wire.Rights{Admin: true}})
	}
	switch req.Method {
	case http.MethodPost:
		if who.name == "" {
			return who.refusal("sign in")
		}
		value := r.auth.cookies.Sign(access.Cookie{TokenID: who.id, Expires: time.Now().Add(access.CookieLifetime)})
		setCookie(w, req, value, int(access.CookieLifetime.Seconds()))
		r.logAdministration(who, "sign-in", "", req, w.Header().Get(wire.HeaderRequestID), nil)
	case http.MethodDelete:
		setCookie(w, req, "", -1)
		who = &r.auth.anonymous
	}
	return httpio.WriteJSON(w, signInState{HasTokens: true, Name: who.name, Rights: who.rights})
}

func setCookie(w http.ResponseWriter, req *http.Request, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name: cookieName(req), Value: value, Path: "/", MaxAge: maxAge, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		// Behind a proxy that terminates TLS, only the browser knows the scheme.
		Secure: req.TLS != nil || strings.HasPrefix(req.Header.Get("Origin"), "https://"),
	})
}

// cookieName differs between the ports of a host. Browsers share cookies among them, so a sign-in
// at one cluster would otherwise replace that at another.
func cookieName(req *http.Request) string {
	return fmt.Sprintf("kvorum-%08x", crc32.ChecksumIEEE([]byte(req.Host)))
}

// signedIn returns the caller that the cookie of a request stands for; nil if there is none.
func (r *Router) signedIn(req *http.Request) *caller {
	if len(req.Header["Cookie"]) == 0 || !acceptsCookie(req) {
		return nil
	}
	sent, err := req.Cookie(cookieName(req))
	if err != nil {
		return nil
	}
	cookie, valid := r.auth.cookies.Check(sent.Value, time.Now())
	if !valid {
		return nil
	}
	owner := holderOfSecret()
	if cookie.TokenID != "" {
		if owner = r.routing().callers[cookie.TokenID]; owner == nil || r.auth.freshness.check() != nil {
			return nil
		}
	}
	who := *owner
	who.expires = cookie.Expires
	return &who
}

// acceptsCookie reports whether a cookie may stand for a token in this request.
func acceptsCookie(req *http.Request) bool {
	if reads(req) {
		return true
	}
	// A stolen cookie must not get a newer cookie, or a token.
	givesCredentials := req.URL.Path == pathSignIn || strings.HasPrefix(req.URL.Path, pathTokens)
	return !givesCredentials && len(req.Header[headerConsole]) > 0
}

// isFromScript reports whether the console has sent the request, or a browser's EventSource.
func isFromScript(req *http.Request) bool {
	return len(req.Header[headerConsole]) > 0 || wire.IsOfEventSource(req)
}
