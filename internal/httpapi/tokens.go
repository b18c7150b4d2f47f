package httpapi

import (
	"net/http"
	"net/url"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/httpio"
)

// tokenHandlers answer /v1/tokens.
type tokenHandlers struct {
	auth   *auth.Authorizer
	bodies jsonBodies
}

func (h tokenHandlers) list(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the list of tokens"); err != nil {
		return err
	}
	tokens, err := h.auth.Tokens(req.Context())
	return httpio.ReplyJSON(w, wire.Tokens{Tokens: tokens}, err)
}

func (h tokenHandlers) create(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the creation of a token"); err != nil {
		return err
	}
	var body wire.CreateToken
	if err := h.bodies.read(w, req, &body); err != nil {
		return err
	}
	if err := auth.ValidateToken(body); err != nil { // validate first, so that an invalid name never reaches the log
		return err
	}
	noteChange(req, body.Name)
	created, err := h.auth.CreateToken(req.Context(), body)
	return httpio.ReplyJSON(w, created, err)
}

func (h tokenHandlers) revoke(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the revocation of a token"); err != nil {
		return err
	}
	name := mux.Vars(req)["token"]
	if decoded, err := url.PathUnescape(name); err == nil {
		name = decoded
	}
	revoked, err := h.auth.RevokeToken(req.Context(), name)
	return httpio.ReplyJSON(w, revoked, err)
}
