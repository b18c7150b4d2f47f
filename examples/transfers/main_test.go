package main

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/kvorumtest"
)

// TestMoneyIsNeverLostNorMade: while many move money between accounts in different shards, the sum
// stays the same at each moment, and no account goes below 0.
func TestMoneyIsNeverLostNorMade(t *testing.T) {
	c := kvorumtest.Start(t)
	names := []string{"alice", "bob", "carl"}
	for _, name := range names {
		if err := run(t.Context(), c, []string{"deposit", name, "10"}, &bytes.Buffer{}); err != nil {
			t.Fatal(err)
		}
	}
	var clerks sync.WaitGroup
	for i := range 6 {
		clerks.Go(func() {
			from, to := names[i%3], names[(i+1+i/3)%3]
			for range 5 {
				if err := run(t.Context(), c, []string{"move", from, to, "4"}, &bytes.Buffer{}); err != nil &&
					!errors.Is(err, errTooLittle) {
					t.Error(err)
				}
				all, err := balances(t.Context(), c, names)
				if err != nil || all[0]+all[1]+all[2] != 30 || min(all[0], all[1], all[2]) < 0 {
					t.Errorf("the accounts have %d: %v", all, err)
				}
			}
		})
	}
	clerks.Wait()
	var out bytes.Buffer
	err := run(t.Context(), c, []string{"show", "alice", "nobody"}, &out)
	if err != nil || !strings.HasSuffix(out.String(), "\nnobody 0\n") {
		t.Errorf("%s%v", &out, err)
	}
}

// TestContendedTransfersNeedNoRetry: move sends one transaction. Of 220 transfers from one account,
// exactly those 200 succeed for which there is money.
func TestContendedTransfersNeedNoRetry(t *testing.T) {
	c := kvorumtest.Start(t)
	if _, _, err := c.Increment(t.Context(), account("alice"), 200*3); err != nil {
		t.Fatal(err)
	}
	var moved atomic.Int64
	var clerks sync.WaitGroup
	for range 10 {
		clerks.Go(func() {
			for range 22 {
				if err := move(t.Context(), c, "alice", "carl", 3); err == nil {
					moved.Add(1)
				} else if !errors.Is(err, errTooLittle) {
					t.Error(err)
				}
			}
		})
	}
	clerks.Wait()
	all, err := balances(t.Context(), c, []string{"alice", "carl"})
	if err != nil || moved.Load() != 200 || !slices.Equal(all, []int64{0, 200 * 3}) {
		t.Errorf("after %d transfers the accounts have %d: %v", moved.Load(), all, err)
	}
}

func TestWrongArguments(t *testing.T) {
	for _, args := range [][]string{
		nil,
		{"show"},
		{"move", "a", "a", "1"},
		{"move", "a", "b", "-1"},
		{"deposit", "a", "much"},
		{"steal", "a", "1"},
	} {
		if err := run(t.Context(), nil, args, &bytes.Buffer{}); err == nil {
			t.Error(fmt.Sprint(args, " is accepted"))
		}
	}
}
