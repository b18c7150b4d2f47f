package linearizability

import (
	"context"
	"fmt"
	"testing"
)

type benchCase struct{ operations, keys, clients, loss int }

func (c benchCase) String() string {
	return fmt.Sprintf("operations=%d/keys=%d/clients=%d/loss=%d", c.operations, c.keys, c.clients, c.loss)
}

func (c benchCase) testStore() *testStore {
	return runStore(storeConfig{
		seed:       1,
		clients:    c.clients,
		keys:       c.keys,
		operations: c.operations,
		reads:      50,
		loss:       c.loss,
		idempotent: 50,
		receipts:   true,
	})
}

// BenchmarkSearch measures a check without a commit log. In one of six operations the reply has no
// revision; these are the ones whose order the search has to guess.
func BenchmarkSearch(b *testing.B) {
	for _, c := range []benchCase{
		{10_000, 16, 8, 0}, {10_000, 16, 32, 0}, {10_000, 16, 32, 5}, {100_000, 64, 32, 2}, {2_000, 1, 32, 0},
	} {
		w := c.testStore()
		b.Run(c.String(), func(b *testing.B) {
			for b.Loop() {
				if v := Check(context.Background(), w.history, Options{}).Verdict; v != Linearizable {
					b.Fatal(v)
				}
			}
		})
	}
}

// BenchmarkReplay measures the replay alone.
func BenchmarkReplay(b *testing.B) {
	for _, c := range []benchCase{{10_000, 16, 32, 5}, {2_000, 1, 32, 5}, {100_000, 1, 32, 5}} {
		w := c.testStore()
		b.Run(c.String(), func(b *testing.B) {
			for b.Loop() {
				var r Report
				byKey := r.split(w.history)
				attachCommits(byKey, w.commits)
				for _, p := range byKey {
					if v, why, _ := Kvorum.replay(p); v != Linearizable {
						b.Fatal(v, why)
					}
				}
			}
		})
	}
}
