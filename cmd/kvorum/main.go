// Command kvorum is the server and the command line client of kvorum, a sharded, replicated,
// linearizable key-value store.
package main

import (
	"os"

	"github.com/kvorum/kvorum/internal/cli"
)

func main() {
	execIfGroupLeader()
	os.Exit(run(cli.UntilInterrupted(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
