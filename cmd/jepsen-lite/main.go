// Command jepsen-lite injects faults into real kvorum clusters and checks the histories of their
// clients. See jepsen-lite/README.md.
package main

import "github.com/kvorum/kvorum/jepsen-lite/command"

func main() { command.Main() }
