package wire

import (
	"encoding/json"
	"errors"
	"strings"
)

// Permissions say what a client may do. A prefix stands for all keys that begin with it; "" stands
// for all keys.
type Permissions struct {
	Read  Prefixes `json:"read,omitempty"`
	Write Prefixes `json:"write,omitempty"` // write permission includes read permission
	Admin bool     `json:"admin,omitempty"` // everything
}

// Prefixes is a list of key prefixes.
type Prefixes []string

// UnmarshalJSON refuses a null element. encoding/json would turn it into "", which stands for all
// keys, so a variable that the caller forgot to set would grant access to everything.
func (p *Prefixes) UnmarshalJSON(text []byte) error {
	var elements []*string
	if err := json.Unmarshal(text, &elements); err != nil {
		return err
	}
	*p = nil
	for _, prefix := range elements {
		if prefix == nil {
			return errors.New(`a prefix is null: give it a value, or write "" for all keys`)
		}
		*p = append(*p, *prefix)
	}
	return nil
}

// MayRead reports whether the client may read all keys that begin with prefix. The argument may
// also be a whole key.
func (r *Permissions) MayRead(prefix string) bool {
	return within(prefix, r.Read) || r.MayWrite(prefix)
}

// MayWrite reports whether the client may write all keys that begin with prefix. The argument may
// also be a whole key.
func (r *Permissions) MayWrite(prefix string) bool { return r.Admin || within(prefix, r.Write) }

// None reports whether the client may do nothing.
func (r *Permissions) None() bool { return !r.Admin && len(r.Read)+len(r.Write) == 0 }

func within(key string, prefixes []string) bool {
	for _, prefix := range prefixes {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return false
}

// Token describes a token of the API, without its secret part.
type Token struct {
	Name string `json:"name"`
	ID   string `json:"id"` // the public part of the token
	Permissions
	Created uint64 `json:"created"` // seconds since 1970
	// Hash is the SHA-256 of the token in hexadecimal. Clients do not get it.
	Hash string `json:"hash,omitempty"`
}

// Tokens is the reply of GET /v1/tokens.
type Tokens struct {
	Tokens []Token `json:"tokens"`
}

// CreateToken is the body of POST /v1/tokens.
type CreateToken struct {
	Name string `json:"name"`
	Permissions
	// ID, Hash and Created are set only to restore a token from a backup, instead of generating a
	// new token.
	ID      string `json:"id,omitempty"`
	Hash    string `json:"hash,omitempty"`
	Created uint64 `json:"created,omitempty"`
}

// CreatedToken is the reply of POST /v1/tokens. Secret cannot be retrieved again later.
type CreatedToken struct {
	Token
	Secret string `json:"token"` // empty for a restored token
}
