package access

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"strings"
)

// A token is the text that a client sends: "kvt_ID_SECRET". The ID is not secret: logs and lists
// show it.
const (
	tokenPrefix = "kvt_"
	// clusterID is the token ID of the tokens that are derived from the cluster's secret.
	clusterID = "cluster"
	idLength  = 10
)

// NewToken generates a random token. Its secret part has 130 random bits.
func NewToken() (id, token string) {
	id = strings.ToLower(rand.Text()[:idLength])
	return id, tokenPrefix + id + "_" + rand.Text()
}

// AdminToken returns the admin token that is derived from the secret, so anyone who has the secret
// can compute it.
func (s Secret) AdminToken() string {
	return tokenPrefix + clusterID + "_" + hex.EncodeToString(s.Derive("administration"))
}

// HashToken returns the hash under which a token is stored, in hexadecimal. A fast hash is enough,
// because a token has too many random bits to be guessed.
func HashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// TokenID returns the public ID part of a token, or "" if the text is not a well-formed token.
func TokenID(token string) string {
	rest, ok := strings.CutPrefix(token, tokenPrefix)
	id, secret, found := strings.Cut(rest, "_")
	if !ok || !found || id == "" || secret == "" {
		return ""
	}
	return id
}

// IsOfCluster reports whether a token has the ID that marks tokens derived from the cluster's
// secret.
func IsOfCluster(token string) bool { return TokenID(token) == clusterID }

// Matches reports whether hash is the hash of token. The comparison takes constant time, so timing
// reveals nothing about either.
func Matches(token, hash string) bool {
	// This is HashToken without its allocations, because it runs for every request.
	var text [128]byte
	sum := sha256.Sum256(append(text[:0], token...))
	return subtle.ConstantTimeCompare(hex.AppendEncode(text[:0], sum[:]), []byte(hash)) == 1
}

// TokenOf extracts the token from a request's Authorization header: either a bearer token (RFC
// 6750), or the password of basic authentication (RFC 7617). The user name is used only if the
// password is empty. sent reports whether the request has that header at all.
func TokenOf(h http.Header) (token string, sent bool) {
	values := h["Authorization"]
	if len(values) == 0 {
		return "", false
	}
	scheme, value, _ := strings.Cut(values[0], " ")
	value = strings.TrimSpace(value)
	switch {
	case len(values) > 1:
		return "", true
	case strings.EqualFold(scheme, "bearer"):
		return value, true
	case strings.EqualFold(scheme, "basic"):
		decoded, err := base64.StdEncoding.DecodeString(value)
		if err != nil {
			return "", true
		}
		user, password, _ := strings.Cut(string(decoded), ":")
		if password == "" {
			return user, true
		}
		return password, true
	}
	return "", true
}

// IsStoredToken reports whether id and hash have the form that NewToken and HashToken give.
func IsStoredToken(id, hash string) bool {
	sum, err := hex.DecodeString(hash)
	return err == nil && len(sum) == sha256.Size && len(id) == idLength &&
		strings.Trim(id, "abcdefghijklmnopqrstuvwxyz234567") == ""
}
