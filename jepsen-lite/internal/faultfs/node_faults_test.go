//go:build integration

package faultfs

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// put writes the next numbered key.
func (l *singleNode) put(ctx context.Context, limit time.Duration) (number int, reply *cluster.Reply, err error) {
	short, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	number = l.next
	l.next++
	reply, err = l.n.Put(short, fmt.Sprint("key", number), strconv.Itoa(number))
	return number, reply, err
}

// putAcknowledged repeats writes until one is acknowledged.
func (l *singleNode) putAcknowledged(ctx context.Context) (number int, err error) {
	return number, cluster.WaitFor(ctx, "an acknowledged write", func(ctx context.Context) error {
		n, reply, err := l.put(ctx, 5*time.Second)
		if err == nil && reply.Status != 201 {
			err = errors.New(reply.String())
		}
		number = n
		return err
	})
}

// TestNodeAcknowledgesOnlyWhatItsDiskStores runs a real node that is alone in its shard. It must
// not acknowledge writes that its disk rejects or blocks, and must accept writes again when the
// fault is over. It must then have all acknowledged writes, also after a power cut.
func TestNodeAcknowledgesOnlyWhatItsDiskStores(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	l := startSingleNode(ctx, t)
	var acked []int
	for _, c := range []struct {
		name   string
		faults Faults
		serves bool // writes are acknowledged in spite of the fault
	}{
		{"slow fsync", Faults{SlowFsync: 30 * time.Millisecond}, true},
		{"stalled fsync", Faults{StallFsync: true}, false},
		{"fsync fails", Faults{FailFsyncs: true}, false},
		{"fsync fails and forgets", Faults{FailFsyncs: true, ForgetOnEIO: true}, false},
		{"write fails", Faults{FailWrites: true}, false},
		{"full", Faults{Full: true}, false},
	} {
		number, err := l.putAcknowledged(ctx)
		check(t, err)
		acked = append(acked, number)
		before, err := l.disk.Counters()
		check(t, err)
		check(t, l.disk.Set(c.faults))
		outcomes := map[string]int{}
		limit := time.Second
		if c.serves {
			limit = time.Minute // it is not meant to be reached
		}
		effect := int64(0)
		for start := time.Now(); effect == 0 || time.Since(start) < time.Second; {
			if ctx.Err() != nil {
				t.Fatalf("%s: the fault had no effect", c.name)
			}
			number, reply, err := l.put(ctx, limit)
			switch {
			case err != nil:
				outcomes["no reply"]++
			case reply.Outcome() == wire.Applied:
				outcomes["applied"]++
				acked = append(acked, number)
			default:
				outcomes[strconv.Itoa(reply.Status)+" "+string(reply.Outcome())]++
			}
			after, err := l.disk.Counters()
			check(t, err)
			effect = after.Minus(before).Effect()
		}
		if served := outcomes["applied"] > 0; served != c.serves && !c.faults.Full {
			// On a full disk, writes succeed until a checkpoint needs more space.
			t.Errorf("%s: outcomes %v", c.name, outcomes)
		}
		check(t, l.disk.Set(Faults{}))
		start := time.Now()
		number, err = l.putAcknowledged(ctx)
		check(t, err)
		acked = append(acked, number)
		t.Logf("%s: outcomes %v, %d calls hit; a write acknowledged %s after its end",
			c.name, outcomes, effect, time.Since(start).Round(time.Millisecond))
	}
	_, err := l.disk.PowerCut(Mixed(), 1, l.n.Kill)
	check(t, err)
	lost, err := l.lost(ctx, acked)
	check(t, err)
	if lost > 0 {
		t.Errorf("%d of %d acknowledged writes are lost", lost, len(acked))
	}
}

// TestNodeUnderReadErrors makes reads fail. The node may end then. It must not acknowledge writes
// that are not stored, and must start again on a healthy disk.
func TestNodeUnderReadErrors(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	l := startSingleNode(ctx, t)
	var acked []int
	for range 20 {
		number, err := l.putAcknowledged(ctx)
		check(t, err)
		acked = append(acked, number)
	}
	check(t, l.disk.Set(Faults{FailReads: true}))
	replies := 0
	for start := time.Now(); time.Since(start) < 5*time.Second; {
		number, reply, err := l.put(ctx, time.Second)
		if err != nil {
			break
		}
		replies++
		if reply.Outcome() == wire.Applied {
			acked = append(acked, number)
		}
	}
	counters, err := l.disk.Counters()
	check(t, err)
	if counters.ReadErrors == 0 {
		t.Error("the fault had no effect")
	}
	ended := l.c.Close()
	t.Logf("%d read errors, %d replies; then: %v", counters.ReadErrors, replies, ended)
	check(t, l.disk.Set(Faults{}))
	lost, err := l.lost(ctx, acked)
	check(t, err)
	if lost > 0 {
		t.Errorf("%d of %d acknowledged writes are lost", lost, len(acked))
	}
}
