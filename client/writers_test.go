//go:build go1.25

package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// sentIDs returns the write id of each request that the server has received.
func sentIDs(t *testing.T, s *script) (ids []wire.WriteID) {
	t.Helper()
	for _, r := range s.requests() {
		id, err := wire.ParseWriteID(r.header.Get(wire.HeaderWriteID))
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, id)
	}
	return ids
}

// Each case makes two puts. want has a letter for the writer of each request, and a digit for its
// number.
func TestWritersAreReusedOnlyAfterADefiniteOutcome(t *testing.T) {
	type steps = []http.HandlerFunc
	refused := problem(wire.CodePreconditionFailed)
	passed, reused := problem(wire.CodeWriteIDPassed), problem(wire.CodeWriteIDReused)
	for name, test := range map[string]struct {
		steps []http.HandlerFunc
		first error // of the first put
		want  []string
	}{
		"applied":                     {nil, nil, []string{"a1", "a2"}},
		"lost reply":                  {steps{hangUp}, nil, []string{"a1", "a1", "a2"}},
		"refused":                     {steps{refused}, ErrNotApplied, []string{"a1", "a2"}},
		"unknown":                     {steps{hangUp, hangUp}, ErrUnknownOutcome, []string{"a1", "a1", "b1"}},
		"a clone has used the number": {steps{hangUp, reused}, nil, []string{"a1", "a1", "b1", "b2"}},
		"a clone is ahead":            {steps{passed}, nil, []string{"a1", "b1", "b2"}},
		"a clone is ahead after a lost reply": {
			steps{hangUp, passed}, ErrUnknownOutcome, []string{"a1", "a1", "b1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, s := serve(t, func(c *Config) { c.Retry.MaxAttempts = 2 }, append(test.steps, done(200))...)
			if first, second := put(testContext(t), c), put(testContext(t), c); !errors.Is(first, test.first) ||
				second != nil {
				t.Fatalf("the puts returned %v and %v", first, second)
			}
			var writers []uint64
			var got []string
			for _, id := range sentIDs(t, s) {
				if !slices.Contains(writers, id.Writer) {
					writers = append(writers, id.Writer)
				}
				got = append(got, string([]byte{'a' + byte(slices.Index(writers, id.Writer)), '0' + byte(id.Number)}))
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("sent %v, want %v", got, test.want)
			}
		})
	}
}

func TestWriteWithoutMemoryForItsWriterIsSentOnceWithoutAnID(t *testing.T) {
	type steps = []http.HandlerFunc
	full := problem(wire.CodeTooManyWriters)
	for name, test := range map[string]struct {
		steps steps
		err   error
		hasID []bool // for each request
	}{
		"applied":                    {steps{full}, nil, []bool{true, false}},
		"lost reply":                 {steps{full, hangUp}, ErrUnknownOutcome, []bool{true, false}},
		"refusal after a lost reply": {steps{hangUp, full}, nil, []bool{true, true, true}},
	} {
		t.Run(name, func(t *testing.T) {
			c, s := serve(t, nil, append(test.steps, done(200))...)
			err := put(testContext(t), c)
			var hasID []bool
			for _, r := range s.requests() {
				hasID = append(hasID, r.header.Get(wire.HeaderWriteID) != "")
			}
			if !errors.Is(err, test.err) || !slices.Equal(hasID, test.hasID) {
				t.Errorf("got %v, and the requests had ids: %v", err, hasID)
			}
		})
	}
}

func TestWritesOfOneLaneDoNotTakeTheWritersOfOthers(t *testing.T) {
	c, _ := serve(t, nil, done(200))
	puts := c.writers.of(lane{operation: "put", write: true, shard: unknownShard})
	if err := puts.take(t.Context(), make([]wire.WriteID, maxWriters)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.SetExpiry(testContext(t), "lock", time.Minute); err != nil {
		t.Error(err)
	}
	impatient, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := put(impatient, c); !errors.Is(err, ErrNotApplied) {
		t.Errorf("a put without a free writer: %v", err)
	}
}

func TestWritesWaitForWritersInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pool writerPool
		taken, ended := make([]wire.WriteID, maxWriters-1), make(chan string, 3)
		if err := pool.take(t.Context(), taken); err != nil {
			t.Fatal(err)
		}
		wait := func(ctx context.Context, name string, n int) {
			go func() {
				if pool.take(ctx, make([]wire.WriteID, n)) != nil {
					name += " gave up"
				}
				ended <- name
			}()
			synctest.Wait()
		}
		expect := func(want ...string) {
			t.Helper()
			synctest.Wait()
			var got []string
			for len(ended) > 0 {
				got = append(got, <-ended)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		impatient, giveUp := context.WithCancel(t.Context())
		wait(impatient, "batch", 2)
		wait(t.Context(), "first", 1)
		wait(t.Context(), "second", 1)
		expect()
		giveUp()
		expect("batch gave up", "first")
		pool.release(taken[0], wire.Unknown, "")
		expect("second")
	})
}
