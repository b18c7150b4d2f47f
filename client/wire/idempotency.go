package wire

import (
	"errors"
	"fmt"
	"strings"
)

// ErrIdempotencyKey is the error for an invalid idempotency key. Its text states the rules.
var ErrIdempotencyKey = fmt.Errorf(
	"an idempotency key is 1 to %d visible ASCII characters, without spaces and double quotes", MaxIdempotencyKeyBytes)

// CheckIdempotencyKey refuses what cannot be an idempotency key.
func CheckIdempotencyKey(key string) error {
	if key == "" || len(key) > MaxIdempotencyKeyBytes {
		return ErrIdempotencyKey
	}
	for i := 0; i < len(key); i++ {
		if key[i] <= ' ' || key[i] > '~' || key[i] == '"' {
			return ErrIdempotencyKey
		}
	}
	return nil
}

// ParseIdempotencyKey parses the value of the Idempotency-Key header. The IETF draft
// (httpapi-idempotency-key-header) puts the value in double quotes, but most clients send it
// without quotes. Both forms name the same idempotency key.
func ParseIdempotencyKey(value string) (string, error) {
	key, quoted := value, false
	if len(value) > 2 && value[0] == '"' && value[len(value)-1] == '"' {
		key, quoted = value[1:len(value)-1], true
	}
	switch {
	case value == "":
		return "", errors.New("the Idempotency-Key is empty: give one of your own, or leave the header out")
	case quoted && strings.Contains(key, `\`):
		return "", errors.New(`a quoted Idempotency-Key takes no backslash: use another idempotency key`)
	case !quoted && strings.Contains(key, ","): // a proxy may join two header lines with a comma
		return "", errors.New("the Idempotency-Key has a comma, which separates two values: send only one; " +
			"put an idempotency key that contains a comma in double quotes")
	}
	return key, CheckIdempotencyKey(key)
}

// FormatIdempotencyKey is the inverse of ParseIdempotencyKey.
func FormatIdempotencyKey(key string) string {
	if strings.Contains(key, ",") {
		return `"` + key + `"`
	}
	return key
}
