package client

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Item is a key with its value, as read.
type Item struct {
	Key      string
	Value    []byte
	Revision uint64
	// ExpiresIn is the approximate time until the key expires, or 0 if it does not expire.
	ExpiresIn time.Duration
	ExpiresAt time.Time    // the key's deadline; zero if the key has a TTL instead, or ExpiresIn is 0
	Receipt   wire.Receipt // zero in listings
	IsPrefix  bool         // Key is a common prefix and the other fields are zero; see ListOptions.Delimiter
}

// String describes the item for people, for example as `"user:a" = "Ada" (revision 7)`. Bytes that
// are not printable are escaped as in Go.
func (i Item) String() string {
	if i.IsPrefix {
		return fmt.Sprintf("prefix %q", i.Key)
	}
	expiry := ""
	if !i.ExpiresAt.IsZero() {
		expiry = ", expires at " + wire.FormatDeadline(i.ExpiresAt)
	} else if i.ExpiresIn > 0 {
		expiry = ", expires in " + i.ExpiresIn.String()
	}
	return fmt.Sprintf("%q = %q (revision %d%s)", i.Key, i.Value, i.Revision, expiry)
}

// MarshalJSON writes the item like a line of a listing in the HTTP API, for example as
// {"key":"user:a","value":"Ada","revision":7}. A key or value that is not valid UTF-8 is written to
// the field key_base64 or value_base64. The receipt is left out.
func (i Item) MarshalJSON() ([]byte, error) {
	entry := wire.Entry{Key: []byte(i.Key), Value: i.Value, Revision: i.Revision, ExpiresAt: i.ExpiresAt}
	if i.ExpiresAt.IsZero() {
		entry.TTL = milliseconds(i.ExpiresIn)
	}
	if i.IsPrefix {
		entry.Kind = wire.CommonPrefix
	}
	return json.Marshal(entry)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (i *Item) UnmarshalJSON(text []byte) error {
	var entry wire.Entry
	if err := json.Unmarshal(text, &entry); err != nil {
		return err
	}
	*i = itemOf(entry)
	return nil
}

func itemOf(e wire.Entry) Item {
	return Item{
		Key:       string(e.Key),
		Value:     e.Value,
		Revision:  e.Revision,
		ExpiresIn: wire.TimeLeft(e.TTL, e.ExpiresAt),
		ExpiresAt: e.ExpiresAt,
		IsPrefix:  e.Kind == wire.CommonPrefix,
	}
}
