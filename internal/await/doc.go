// Package await provides helpers for goroutines that wait: for a duration, between retries, for
// each other, or for an answer that several requests share.
package await
