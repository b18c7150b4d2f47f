// Package await has three ways to wait, each ended by a context: for some time, between retries,
// and for an answer that several requests share.
package await
