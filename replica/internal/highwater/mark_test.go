package highwater

import (
	"sync"
	"testing"
)

func TestMarkNeverFalls(t *testing.T) {
	var mark Mark
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() {
			for n := range uint64(1_000_000) {
				mark.Raise(n)
				if got := mark.Load(); got < n {
					t.Errorf("the mark is %d after Raise(%d)", got, n)
					return
				}
			}
		})
	}
	group.Wait()
}
