package httpapi

import (
	"fmt"
	"hash/crc32"
	"net/http"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/httpio"
)

// headerConsole marks the requests of the console's scripts. A page of another origin cannot send
// this header, because no CORS reply allows it.
const headerConsole = "Kvorum-Console"

// signInState tells the console who is signed in.
type signInState struct {
	HasTokens   bool             `json:"has_tokens"` // false: everybody may do everything
	Name        string           `json:"name"`       // the name of the token; "" if the caller sent none
	Permissions wire.Permissions `json:"permissions"`
}

type signInHandler struct {
	auth  *auth.Authorizer
	audit auditLog
}

// serve says who the caller is (GET), exchanges a token for a cookie (POST), or has the browser
// delete the cookie (DELETE).
func (h signInHandler) serve(w http.ResponseWriter, req *http.Request) error {
	who := h.auth.Caller(req.Context())
	switch {
	case !h.auth.Enabled():
	case req.Method == http.MethodPost:
		cookie, err := h.auth.SignIn(req.Context())
		if err != nil {
			return err
		}
		setCookie(w, req, cookie, int(access.CookieLifetime.Seconds()))
		h.audit.record(w, req, "sign-in", "", nil)
	case req.Method == http.MethodDelete:
		setCookie(w, req, "", -1)
		who = h.auth.Anonymous()
	}
	return httpio.WriteJSON(w, signInState{HasTokens: h.auth.Enabled(), Name: who.Name, Permissions: who.Permissions})
}

func setCookie(w http.ResponseWriter, req *http.Request, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name:     cookieName(req),
		Value:    value,
		Path:     "/",
		MaxAge:   maxAge,
		HttpOnly: true,
		SameSite: http.SameSiteStrictMode,
		// Behind a proxy that terminates TLS, only the browser knows the scheme.
		Secure: req.TLS != nil || strings.HasPrefix(req.Header.Get("Origin"), "https://"),
	})
}

// cookieName returns a name that depends on the host and port. Browsers share cookies among all
// ports of a host, so with a fixed name, signing in to one cluster would sign the user out of
// another.
func cookieName(req *http.Request) string {
	return fmt.Sprintf("kvorum-%08x", crc32.ChecksumIEEE([]byte(req.Host)))
}

// cookieOf returns the console's cookie, or "" if there is none or it is not accepted for this
// request.
func cookieOf(req *http.Request) string {
	if len(req.Header["Cookie"]) == 0 || !acceptsCookie(req) {
		return ""
	}
	sent, err := req.Cookie(cookieName(req))
	if err != nil {
		return ""
	}
	return sent.Value
}

// acceptsCookie reports whether a cookie may stand for a token in this request.
func acceptsCookie(req *http.Request) bool {
	if reads(req) {
		return true
	}
	// A stolen cookie must not be usable to obtain a fresh cookie or a token.
	givesCredentials := req.URL.Path == pathSignIn || strings.HasPrefix(req.URL.Path, pathTokens)
	return !givesCredentials && len(req.Header[headerConsole]) > 0
}

// isFromScript reports whether the console has sent the request, or a browser's EventSource.
func isFromScript(req *http.Request) bool {
	return len(req.Header[headerConsole]) > 0 || wire.IsOfEventSource(req)
}
