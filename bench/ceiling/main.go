// Command ceiling runs servers that do only a part of kvorum's work, with the same libraries. They
// show what that part costs. bench starts and kills them.
//
//	ceiling http ADDRESS
//	ceiling log DIR NODE GROUP...
//	ceiling http-log DIR NODE GROUP...
//
// NODE is 0, 1 or 2. A GROUP is four addresses with commas between: one for clients, then those of
// the three nodes.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"strconv"

	kvorum "github.com/kvorum/kvorum/internal/node"
)

func main() {
	kvorum.TuneCollector(context.Background()) // or the comparison would be unfair
	log.Fatal(run(os.Args[1:]))
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "http":
		return serveMap(args[1])
	case len(args) >= 4 && (args[0] == "log" || args[0] == "http-log"):
		node, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		serve := serveSockets
		if args[0] == "http-log" {
			serve = serveLogByHTTP
		}
		return serveLogs(args[1], node, args[3:], serve)
	}
	return errors.New("bench starts this program: see 'go doc ./ceiling' for its arguments")
}
