package auth

import "github.com/kvorum/kvorum/internal/kv"

// Wrap returns a service that checks the caller's permissions before it calls inner. The context of
// each call must come from Authenticate.
func (a *Authorizer) Wrap(inner kv.Service) kv.Service {
	if !a.Enabled() {
		return inner
	}
	return &service{auth: a, inner: inner}
}

// service does not embed the inner service, so that a new method cannot skip its check.
type service struct {
	auth  *Authorizer
	inner kv.Service
}
