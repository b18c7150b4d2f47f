// Package await has the ways in which goroutines wait: for some time, between retries, for each
// other, and for an answer that several requests share.
package await
