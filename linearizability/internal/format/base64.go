package format

import (
	"encoding/base64"
	"fmt"
	"unicode/utf8"
)

// TextOrBase64 encodes s for a pair of JSON members such as key and key_base64. It sets text if s
// is valid UTF-8, and encoded otherwise. Both are nil if s is empty and not required.
func TextOrBase64(s string, required bool) (text, encoded *string) {
	if s == "" && !required {
		return nil, nil
	}
	if utf8.ValidString(s) {
		return &s, nil
	}
	b := base64.StdEncoding.EncodeToString([]byte(s))
	return nil, &b
}

// Joiner undoes TextOrBase64. It keeps the first error, so that callers need to check only once.
type Joiner struct{ Err error }

func (j *Joiner) Join(name string, text, encoded *string) string {
	switch {
	case j.Err != nil:
		return ""
	case text != nil && encoded != nil:
		j.Err = fmt.Errorf("%s and %s_base64 are both given", name, name)
		return ""
	case text != nil:
		return *text
	case encoded == nil:
		return ""
	}
	b, err := base64.StdEncoding.DecodeString(*encoded)
	if err != nil {
		j.Err = fmt.Errorf("%s_base64: %w", name, err)
	}
	return string(b)
}
