// Command ceiling runs servers that do only a part of kvorum's work, with the same libraries. They
// show what that part costs. bench starts and kills them.
//
//	ceiling http ADDRESS
//	ceiling log FOLDER NODE GROUP...
//	ceiling http-log FOLDER NODE GROUP...
//	ceiling store FOLDER NODE ADDRESSES STREAMS GROUP...
//	ceiling tree FOLDER NODE ADDRESSES STREAMS GROUP...
//
// NODE is 0, 1 or 2. A GROUP is four addresses with commas between: one for clients, then those of
// the three nodes. For store and tree, ADDRESSES and each GROUP have one address for each node.
// STREAMS has one for each group, and at least three.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"strconv"
	"strings"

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
	case len(args) >= 6 && (args[0] == "store" || args[0] == "tree"):
		node, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		newTable := newMapTable
		if args[0] == "tree" {
			newTable = newTreeTable
		}
		return serveStore(newTable, args[1], node, strings.Split(args[3], ","), strings.Split(args[4], ","), args[5:])
	}
	return errors.New("bench starts this program: see 'go doc ./ceiling' for its arguments")
}
