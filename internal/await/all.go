package await

import (
	"cmp"
	"errors"
	"sync"
)

// All calls f for all items at once, and waits for all calls. It returns the error of the first
// item that has one.
func All[T any](items []T, f func(i int, item T) error) error {
	return cmp.Or(Each(items, f)...)
}

// AllJoined is like All, but returns the errors of all items.
func AllJoined[T any](items []T, f func(item T) error) error {
	return errors.Join(Each(items, func(_ int, item T) error { return f(item) })...)
}

// Each is like All, but returns the result of each call.
func Each[T any](items []T, f func(i int, item T) error) []error {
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
	return errs
}
