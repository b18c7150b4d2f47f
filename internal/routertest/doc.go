// Package routertest has the random test of routers over real shards. It has no code except that
// test, so that the test runs beside the tests of package shardrouter.
//
// Callers compete for a few keys through the Go client, while shards split, and while nodes, links
// and single steps of protocols fail. One watch, the witness, records all versions of each key. The
// test does not trust the witness: it searches for an order of the calls in which a model returns
// the replies that the callers got, and makes exactly the changes that the witness has recorded.
// All other watches are then compared with the witness.
package routertest
