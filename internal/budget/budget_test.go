package budget

import (
	"sync"
	"testing"

	"pgregory.net/rapid"
)

func TestGreedyHolderLeavesMoreThanHalf(t *testing.T) {
	b := New(1000)
	greedy, small := b.Holder(), b.Holder()
	for greedy.Take(1) {
	}
	if greedy.Held() != 375 {
		t.Errorf("one greedy holder got %d of 1000 bytes, want half of three quarters", greedy.Held())
	}
	if !small.Take(100) {
		t.Error("a small request found no space beside one greedy holder")
	}
	greedy.Close()
	greedy.Close()
	if b.Used() != 100 {
		t.Errorf("%d bytes are used after the greedy holder ended, want 100", b.Used())
	}
}

func TestManyGreedyHoldersLeaveSpaceForSmallOnes(t *testing.T) {
	b := New(64 << 20)
	for range 1000 {
		for h := b.Holder(); h.Take(4096); {
		}
	}
	small := b.Holder()
	defer small.Close()
	if !small.Take(4096) {
		t.Errorf("no space for 4 KiB beside 1,000 greedy holders: %d of %d bytes used", b.Used(), b.Limit())
	}
}

// TestBudgetAgainstModel: the sum of all shares is what is used, never above the limit.
func TestBudgetAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := New(rapid.Int64Range(0, 1000).Draw(t, "limit"))
		holders := make([]*Holder, 5)
		for i := range holders {
			holders[i] = b.Holder()
		}
		for range rapid.IntRange(1, 100).Draw(t, "steps") {
			h := holders[rapid.IntRange(0, 4).Draw(t, "holder")]
			n := rapid.Int64Range(0, 600).Draw(t, "bytes")
			if rapid.Bool().Draw(t, "take") {
				before, free := h.Held(), b.Limit()-b.Used()
				if before+n > b.Limit()/4096 {
					free -= b.Limit() / 4
				}
				if got, want := h.Take(n), before+n <= free; got != want {
					t.Fatalf("holder of %d bytes asks for %d with %d free: got %v, want %v", before, n, free, got, want)
				}
			} else {
				h.Give(n)
			}
			sum := int64(0)
			for _, h := range holders {
				sum += h.Held()
			}
			if sum != b.Used() || sum > b.Limit() {
				t.Fatalf("holders have %d bytes, %d are counted, the limit is %d", sum, b.Used(), b.Limit())
			}
		}
	})
}

func TestBudgetInParallel(t *testing.T) {
	b := New(1 << 20)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 10_000 {
				h := b.Holder()
				h.Take(1 << 18)
				h.Close()
			}
		})
	}
	all.Wait()
	if b.Used() != 0 {
		t.Errorf("%d bytes are still counted", b.Used())
	}
}
