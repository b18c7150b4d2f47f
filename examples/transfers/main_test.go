package main

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestMoneyIsNeverLostNorMade: while many move money between accounts in different shards, the sum
// stays the same at each moment, and no account goes below 0.
func TestMoneyIsNeverLostNorMade(t *testing.T) {
	c := testcluster.Connect(t, client.Config{Endpoints: []string{testcluster.Start(t)}, AutoIdempotency: true})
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
				if err := run(t.Context(), c, []string{"move", from, to, "4"}, &bytes.Buffer{}); err != nil && !errors.Is(err, errTooLittle) {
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
	if err := run(t.Context(), c, []string{"show", "alice", "nobody"}, &out); err != nil || !strings.HasSuffix(out.String(), "\nnobody 0\n") {
		t.Errorf("%s%v", &out, err)
	}
}

func TestWrongArguments(t *testing.T) {
	for _, args := range [][]string{nil, {"show"}, {"move", "a", "a", "1"}, {"move", "a", "b", "-1"}, {"deposit", "a", "much"}, {"steal", "a", "1"}} {
		if err := run(t.Context(), nil, args, &bytes.Buffer{}); err == nil {
			t.Error(fmt.Sprint(args, " is accepted"))
		}
	}
}
