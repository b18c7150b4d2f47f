package await

import (
	"cmp"
	"errors"
	"sync"
)

// All calls f for all items concurrently, and waits for all calls to return. It returns the first
// non-nil error, in the order of the items.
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
		if i == len(items)-1 { // run the last item here: it is often the only item, and starting a goroutine takes time
			errs[i] = f(i, item)
		} else {
			running.Go(func() { errs[i] = f(i, item) })
		}
	}
	running.Wait()
	return errs
}
