// Package auth finds out who sent a request, and decides what they may do. All permission checks
// are in this package, and it knows nothing of HTTP. See README.md.
package auth
