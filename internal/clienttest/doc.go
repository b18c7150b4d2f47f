// Package clienttest and the packages below it have the tests of the Go client that need a node or
// a library. The client is a module of its own that imports only the standard library, also in its
// tests, because go mod tidy in an application follows the imports of those tests too.
package clienttest
