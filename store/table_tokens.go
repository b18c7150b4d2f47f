package store

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Table.Tokens is limited, because every node of the cluster keeps all tokens in memory.
const (
	MaxTokens           = 1000
	MaxTokenPermissions = 4096 // total bytes of one token's prefixes, counting 8 extra bytes per prefix
)

// Token describes an API token and its permissions. All tokens are stored in shard 0.
type Token struct {
	ID   string // random; also contained in the token's text
	Name string // unique; chosen by whoever created the token
	Hash string // SHA-256 of the token, 32 bytes
	// Read lists the key prefixes that the holder may read, and Write those that the holder may
	// both read and write.
	Read, Write []string
	Admin       bool // the holder may do everything
	// Created is when the token was created, in seconds since 1970, by the clock of the node that
	// received the request.
	Created uint64
}

func (t Token) compare(name string) int { return cmp.Compare(t.Name, name) }

// fits reports whether the token is within the limits.
func (t *Token) fits() bool {
	size := 0
	for _, prefix := range slices.Concat(t.Read, t.Write) {
		size += len(prefix) + 8
	}
	return size <= MaxTokenPermissions
}

// changeToken creates or revokes a token. Repeating a command changes nothing and returns OK.
func (t *Table) changeToken(c *Command) (*Table, Code) {
	token := c.Token
	next := *t
	at, known := slices.BinarySearchFunc(t.Tokens, token.Name, Token.compare)
	switch {
	case c.Kind == CommandRevokeToken && !known:
		return t, OK
	case c.Kind == CommandRevokeToken:
		next.Tokens = slices.Delete(slices.Clone(t.Tokens), at, at+1)
	case known && t.Tokens[at].ID == token.ID:
		return t, OK
	case known:
		return t, TokenExists
	case len(t.Tokens) >= MaxTokens || !token.fits():
		return t, TooManyTokens
	default:
		next.Tokens = slices.Insert(slices.Clone(t.Tokens), at, *token)
	}
	next.Version++
	return &next, OK
}

func appendToken(dst []byte, t *Token) []byte {
	if t == nil {
		t = &Token{}
	}
	for _, text := range []string{t.ID, t.Name, t.Hash} {
		dst = appendBytes(dst, text)
	}
	for _, prefixes := range [][]string{t.Read, t.Write} {
		dst = binary.AppendUvarint(dst, uint64(len(prefixes)))
		for _, prefix := range prefixes {
			dst = appendBytes(dst, prefix)
		}
	}
	admin := byte(0)
	if t.Admin {
		admin = 1
	}
	return binary.AppendUvarint(append(dst, admin), t.Created)
}

func decodeToken(c *cursor) (t Token) {
	t.ID, t.Name, t.Hash = c.string(), c.string(), c.string()
	for _, prefixes := range []*[]string{&t.Read, &t.Write} {
		for range c.count(1) {
			*prefixes = append(*prefixes, c.string())
		}
	}
	t.Admin, t.Created = c.flag(), c.uvarint()
	return t
}

// size is an upper limit of the length of the encoded token.
func (t *Token) size() int {
	const number = binary.MaxVarintLen64
	n := 8*number + len(t.ID) + len(t.Name) + len(t.Hash)
	for _, prefix := range slices.Concat(t.Read, t.Write) {
		n += number + len(prefix)
	}
	return n
}

func appendTokens(dst []byte, t *Table) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(t.Tokens)))
	for i := range t.Tokens {
		dst = appendToken(dst, &t.Tokens[i])
	}
	return dst
}

func decodeTokens(c *cursor, t *Table) {
	for range c.count(7) {
		t.Tokens = append(t.Tokens, decodeToken(c))
	}
}
