// Package httpapi is the public HTTP API. Its handlers parse a request, call a service, and format
// the reply. They do not route, retry, or decide on permissions.
//
// A request passes front.go (checks for all paths, authentication), routes.go (the table of all
// paths), serve.go (request limit, permission, metrics, errors), and then its handler.
package httpapi
