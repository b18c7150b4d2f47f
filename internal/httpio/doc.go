// Package httpio has the low-level helpers that the public API and the peer API share. They read
// bodies within a memory budget, write replies with deadlines, limit the number of requests, and
// assign request ids.
package httpio
