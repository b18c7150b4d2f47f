// Package httpio has the low-level helpers that the public API and the peer API share. They read
// bodies within a memory budget, write replies with deadlines, and limit and name requests.
package httpio
