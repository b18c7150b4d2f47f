// Package httpio has the low-level HTTP helpers of the public API and of the API between nodes. It
// reads bodies within the memory budget, writes them with deadlines, and limits requests in flight.
package httpio
