// Package auth finds out who sent a request, and decides what they may do. It is the only place
// where permissions are checked, and it knows nothing of HTTP. See README.md.
package auth
