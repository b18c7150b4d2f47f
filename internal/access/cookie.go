package access

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"
)

// CookieLifetime is how long a console cookie is accepted as a substitute for its token.
const CookieLifetime = 30 * time.Minute

// Cookie is what a browser sends instead of a token.
type Cookie struct {
	TokenID string    // "" for a token that is derived from the secret
	Expires time.Time // in whole seconds
}

// CookieSigner makes and checks the values of cookies: "ID.EXPIRES.SIGNATURE", signed with
// HMAC-SHA-256. Nodes store nothing about cookies, so each node accepts those of the others.
type CookieSigner struct{ keys []string }

// NewCookieSigner signs with the first of the secret keys, and accepts each of them.
func NewCookieSigner(keys []string) CookieSigner { return CookieSigner{keys} }

// Sign returns the value of a cookie. The signer must have a key.
func (s CookieSigner) Sign(c Cookie) string { return signCookie(s.keys[0], c) }

// Check parses and verifies the value of a cookie. It reports false if the signature is invalid or
// the cookie has expired at the time now.
func (s CookieSigner) Check(value string, now time.Time) (Cookie, bool) {
	id, rest, _ := strings.Cut(value, ".")
	expires, _, _ := strings.Cut(rest, ".")
	seconds, err := strconv.ParseInt(expires, 10, 64)
	c := Cookie{id, time.Unix(seconds, 0)}
	// The upper limit rejects a cookie that a node signed while its clock was far ahead, which
	// would otherwise stay valid for too long.
	if left := c.Expires.Sub(now); err != nil || left <= 0 || left > 2*CookieLifetime {
		return Cookie{}, false
	}
	for _, key := range s.keys {
		if hmac.Equal([]byte(value), []byte(signCookie(key, c))) {
			return c, true
		}
	}
	return Cookie{}, false
}

func signCookie(key string, c Cookie) string {
	text := c.TokenID + "." + strconv.FormatInt(c.Expires.Unix(), 10)
	// HMAC replaces a long key with its SHA-256 hash. The key is a token, so without the prefix,
	// knowing the token's hash would be enough to forge cookies.
	mac := hmac.New(sha256.New, []byte("console cookie "+key))
	mac.Write([]byte(text))
	return text + "." + hex.EncodeToString(mac.Sum(nil))
}
