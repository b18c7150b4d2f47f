package client

import (
	"net/http"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// parseExpiresAt returns the deadline of a key, or the zero time if the header is missing or
// malformed.
func parseExpiresAt(h http.Header) (deadline time.Time) {
	if text := h.Get(wire.HeaderExpiresAt); text != "" {
		deadline, _ = wire.ParseDeadline(text)
	}
	return deadline
}

// parseExpiresIn returns the time until a key expires, or 0 if the header is missing.
func parseExpiresIn(h http.Header) time.Duration {
	ttl, err := time.ParseDuration(h.Get(wire.HeaderExpiresIn) + "s")
	if err != nil {
		return 0
	}
	return ttl
}

// parseETag reads the revision of an ETag such as "12". ok is false for anything else.
func parseETag(s string) (revision uint64, ok bool) {
	if len(s) < 3 || s[0] != '"' || s[len(s)-1] != '"' {
		return 0, false
	}
	n, err := strconv.ParseUint(s[1:len(s)-1], 10, 64)
	return n, err == nil
}

func formatETag(revision uint64) string { return `"` + strconv.FormatUint(revision, 10) + `"` }
