package random

import (
	"reflect"
	"regexp"
	"runtime"
	"strings"
)

// checkLeaks checks that the closed clients have left nothing behind.
func (w *world) checkLeaks() {
	if open := w.front.open.Load(); open != 0 {
		w.report.add("%d connections are open after all clients were closed", open)
	}
	for _, stack := range goroutinesOfClients() {
		w.report.add("a goroutine remains after all clients were closed:\n%s", stack)
	}
	// A caller would notice a leak of writers only after thousands of calls, so read the counters.
	for _, app := range w.applications {
		pools := reflect.ValueOf(app.Client).Elem().FieldByName("writers").FieldByName("byLane")
		for _, pool := range pools.Seq2() {
			if inUse := pool.Elem().FieldByName("inUse").Int(); inUse != 0 {
				w.report.add("%s has %d writers in use after all its calls have returned", app.name, inUse)
			}
		}
	}
}

var bubblePattern = regexp.MustCompile(`synctest bubble \d+\b`)

// goroutinesOfClients returns the stacks of this scenario's goroutines that run code of the client.
func goroutinesOfClients() (stacks []string) {
	buffer := make([]byte, 1<<20)
	all := strings.Split(string(buffer[:runtime.Stack(buffer, true)]), "\n\n")
	bubble := bubblePattern.FindString(all[0]) // the first stack is that of this goroutine
	for _, stack := range all {
		if strings.Contains(stack, "\ngithub.com/kvorum/kvorum/client") && bubblePattern.FindString(stack) == bubble {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}
