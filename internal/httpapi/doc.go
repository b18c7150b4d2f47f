// Package httpapi is the public HTTP API. Its handlers parse a request, call a service, and format
// the reply. They do not route, retry, or decide on permissions.
//
// A request passes through front.go (checks for all paths, and authentication), routes.go (the
// table of all paths) and serve.go (request limit, permission, metrics and errors), and then
// reaches its handler.
package httpapi
