package lock

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
)

// Holder is the value of a lock's key, in JSON.
type Holder struct {
	Value string `json:"value"` // Options.Value
	ID    string `json:"id"`    // random, and different for each acquisition of the lock
}

// ParseHolder reads the value of a lock's key.
func ParseHolder(value []byte) (Holder, error) {
	var h Holder
	if err := json.Unmarshal(value, &h); err != nil {
		return Holder{}, fmt.Errorf("the value of the lock's key does not describe a lock holder: %w", err)
	}
	return h, nil
}

func newHolder(value string) string {
	text, _ := json.Marshal(Holder{value, rand.Text()}) // encoding a struct of strings cannot fail
	return string(text)
}

// describe says who has the lock, for an error.
func describe(value []byte) string {
	if h, err := ParseHolder(value); err == nil && h.Value != "" {
		return h.Value
	}
	return "its key has the value " + fmt.Sprintf("%.100q", value)
}
