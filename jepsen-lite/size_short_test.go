//go:build integration && !nightly

package jepsenlite

// nightly selects the long form of the tests that have two.
const nightly = false
