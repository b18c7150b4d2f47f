package await

import (
	"cmp"
	"sync"
)

// All calls f for all items at once, and waits for all calls. It returns the error of the first
// item that has one.
func All[T any](items []T, f func(i int, item T) error) error {
	errs := make([]error, len(items))
	var running sync.WaitGroup
	for i, item := range items {
		if i == len(items)-1 { // often the only one: a new goroutine would take time to start
			errs[i] = f(i, item)
		} else {
			running.Go(func() { errs[i] = f(i, item) })
		}
	}
	running.Wait()
	return cmp.Or(errs...)
}
