package auth

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/kv"
)

// maxTokenName is the length of the longest name, in bytes.
const maxTokenName = 100

// Tokens lists the tokens, without their hashes. It needs Admin, like CreateToken and RevokeToken.
func (a *Authorizer) Tokens(ctx context.Context) ([]wire.Token, error) {
	if err := a.Check(ctx, Admin); err != nil {
		return nil, err
	}
	tokens, _ := a.store.Tokens()
	tokens = slices.Clone(tokens)
	for i := range tokens {
		tokens[i].Hash = ""
	}
	return tokens, nil
}

// CreateToken creates a token and returns its secret, or restores one from a backup. The request
// must have passed ValidateToken.
func (a *Authorizer) CreateToken(ctx context.Context, request wire.CreateToken) (wire.CreatedToken, error) {
	if err := a.Check(ctx, Admin); err != nil {
		return wire.CreatedToken{}, err
	}
	token, secret, err := a.tokenFor(request)
	if err == nil {
		err = a.store.Add(ctx, token)
	}
	if err != nil {
		return wire.CreatedToken{}, err
	}
	token.Hash = ""
	return wire.CreatedToken{Token: token, Secret: secret}, nil
}

// ValidateToken checks the name and the permissions of a new token.
func ValidateToken(request wire.CreateToken) error {
	switch {
	case request.Name == "" || len(request.Name) > maxTokenName:
		return wire.Invalid("name is missing or too long: say in 1 to %d bytes whom the token is for", maxTokenName)
	case request.None():
		return wire.Invalid(
			`the token has no permissions: give prefixes of keys in read or write ("" for all keys), or admin`)
	}
	for _, prefix := range slices.Concat(request.Read, request.Write) {
		if len(prefix) > wire.MaxKeyBytes {
			return wire.Errorf(wire.CodeKeyTooLong, "a prefix has %d bytes: keys have at most %d",
				len(prefix), wire.MaxKeyBytes)
		}
	}
	return nil
}

// tokenFor builds the token that a request asks for. If the request has an ID and a hash from a
// backup, it returns that token. Otherwise it generates a new token, and also returns its secret.
func (a *Authorizer) tokenFor(request wire.CreateToken) (token wire.Token, secret string, err error) {
	token = wire.Token{
		Name:        request.Name,
		Permissions: request.Permissions,
		ID:          request.ID,
		Hash:        request.Hash,
		Created:     request.Created,
	}
	switch other := a.callers()[request.ID]; {
	case request.ID == "" && request.Hash == "" && request.Created == 0:
		token.ID, secret = access.NewToken()
		token.Hash, token.Created = access.HashToken(secret), uint64(time.Now().Unix())
	case !access.IsStoredToken(request.ID, request.Hash):
		err = wire.Invalid("id, hash and created are only for restoring a token: give them exactly as they are in " +
			"the backup, or leave them out")
	case other != nil && (other.Name != request.Name || other.hash != request.Hash):
		err = wire.Errorf(wire.CodeConflict, "the token %s has the same id: revoke it first", kv.Quote(other.Name))
	}
	return token, secret, err
}

// RevokeToken removes a token and returns it without its hash. It fails with CodeNotFound if no
// token has this name.
func (a *Authorizer) RevokeToken(ctx context.Context, name string) (wire.Token, error) {
	tokens, err := a.Tokens(ctx)
	if err != nil {
		return wire.Token{}, err
	}
	if at := slices.IndexFunc(tokens, func(t wire.Token) bool { return t.Name == name }); at >= 0 {
		return tokens[at], a.store.Remove(ctx, tokens[at])
	}
	var names []string
	for _, t := range tokens[:min(10, len(tokens))] {
		names = append(names, t.Name)
	}
	return wire.Token{}, wire.Errorf(wire.CodeNotFound, "there is no token %s; there are: %s",
		kv.Quote(name), strings.Join(names, ", "))
}
