// Package exampletest keeps go test from running the examples of this module, because they need a
// node. TestExamples in internal/clienttest of the root module runs each example with a new node.
package exampletest

import (
	"flag"
	"log"
	"testing"
)

// Main is the body of TestMain. It changes only the default of the flag -skip.
func Main(m *testing.M) {
	if err := flag.Set("test.skip", "^Example"); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
