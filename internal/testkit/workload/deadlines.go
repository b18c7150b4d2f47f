package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
)

// deadlineSlack is the tolerance for clocks with a coarse resolution.
const deadlineSlack = 20 * time.Millisecond

// DeadlineRead records whether a read found a key that has a deadline. All times are on the
// client's clock.
type DeadlineRead struct {
	Key          string
	Deadline     time.Time
	Written      time.Time // when the put was called
	Call, Return time.Time
	Present      bool
}

// WallClockErrors returns the smallest and the largest amount by which any node's wall clock was
// ahead of the client's between from and to. An amount is negative for a clock that was behind.
type WallClockErrors func(from, to time.Time) (least, most time.Duration)

// Check returns an error if the key was present although all clocks had passed its deadline, or
// absent although none had reached it since the put.
func (r DeadlineRead) Check(clocks WallClockErrors) error {
	least, _ := clocks(r.Call, r.Return)
	if late := r.Call.Add(least).Sub(r.Deadline); r.Present && late > deadlineSlack {
		return fmt.Errorf("%s was present %s after its deadline, by the slowest clock", r.Key, late)
	}
	_, most := clocks(r.Written, r.Return)
	if early := r.Deadline.Sub(r.Return.Add(most)); !r.Present && early > deadlineSlack {
		return fmt.Errorf("%s was absent %s before its deadline, by the fastest clock", r.Key, early)
	}
	return nil
}

// deadlines is the state of the client that stores keys with a deadline.
type deadlines struct {
	unchecked []DeadlineRead // see Applications.WrongWallClocks
}

func (d *deadlines) run(p *application) {
	for n := 0; p.next(); n++ {
		r := DeadlineRead{Key: fmt.Sprintf("%sdeadline%d-%c", applicationPrefix, n, 'a'+n%26), Written: time.Now()}
		r.Deadline = r.Written.Add(time.Duration(200+p.random.IntN(1000)) * time.Millisecond).Truncate(time.Millisecond)
		if n%4 == 3 { // use a deadline that has passed even on a clock that is far behind
			r.Deadline = r.Deadline.Add(-24 * time.Hour)
		}
		_, err := p.client.Put(context.Background(), r.Key, []byte("x"), client.ExpiresAt(r.Deadline))
		if p.check(err); err == nil {
			p.touch(r.Key)
			d.follow(p, r)
		}
	}
}

// touch sometimes reads or compares the key in a transaction, which usually spans shards. That must
// not change the key's expiry.
func (p *application) touch(key string) {
	t := wire.TransactionRequest{
		Then: []wire.BatchOperation{
			{
				Op:    "put",
				Key:   fmt.Appendf(nil, "%stouched-%c", applicationPrefix, 'a'+p.random.IntN(4)),
				Value: []byte("x"),
			},
		},
	}
	switch p.random.IntN(4) {
	case 0:
		t.Then = append(t.Then, wire.BatchOperation{Op: "get", Key: []byte(key)})
	case 1:
		holds := p.random.IntN(2) == 0
		t.Compare = []wire.Comparison{{Key: []byte(key), Present: holds, Absent: !holds}}
	default:
		return
	}
	_, err := sendTransaction(context.Background(), p.client, t)
	p.check(err)
}

// follow checks whether the key exists shortly before its deadline, just after it, and somewhat
// later.
func (d *deadlines) follow(p *application, r DeadlineRead) {
	wasAbsent := false
	for _, offset := range []time.Duration{
		-100 * time.Millisecond, deadlineSlack + time.Millisecond, 300 * time.Millisecond,
	} {
		if !await.Sleep(p.ctx, time.Until(r.Deadline.Add(offset))) {
			return
		}
		r.Call = time.Now()
		present, err := p.isPresent(r.Key)
		if p.check(err); err != nil {
			continue
		}
		r.Return, r.Present = time.Now(), present
		if present && wasAbsent {
			p.Broken(DeadlineKept.errorf("%s had passed its deadline and came back", r.Key))
		}
		if wasAbsent = !present; wasAbsent {
			p.succeeded(DeadlinePassed)
		}
		if p.WrongWallClocks {
			d.unchecked = append(d.unchecked, r)
		} else if err := r.Check(func(_, _ time.Time) (_, _ time.Duration) { return 0, 0 }); err != nil {
			p.Broken(DeadlineKept.errorf("%v", err))
		}
	}
}

// isPresent reports whether the key exists. It finds out by a get, a listing or a conditional
// delete that fails.
func (p *application) isPresent(key string) (bool, error) {
	ctx := context.Background()
	switch p.random.IntN(4) {
	case 0:
		for _, err := range p.client.List(ctx, client.ListOptions{Prefix: key}) {
			return true, err
		}
		return false, nil
	case 1:
		_, err := p.client.Delete(ctx, key, client.IfRevision(wire.MaxBaseRevision)) // no key has this revision
		refusal := (*client.Error)(nil)
		if errors.Is(err, client.ErrPreconditionFailed) && errors.As(err, &refusal) && refusal.Problem != nil {
			return refusal.Problem.Revision > 0, nil
		}
		return true, err
	}
	_, err := p.client.Get(ctx, key)
	if errors.Is(err, client.ErrNotFound) {
		return false, nil
	}
	return true, err
}

// expire stores keys with a time to live, reads each key until it is gone, and checks that it did
// not expire too early.
func (p *application) expire() {
	for n := 0; p.next(); n++ {
		key := fmt.Sprintf("%sexpires%d-%c", applicationPrefix, n, 'a'+n%26)
		ttl := time.Duration(200+p.random.IntN(2000)) * time.Millisecond
		start := time.Now()
		results, err := sendBatch(context.Background(), p.client, []wire.BatchOperation{
			{
				Op:              "put",
				Key:             []byte(key),
				Value:           []byte("x"),
				TTLMilliseconds: uint64(ttl.Milliseconds()),
			},
		})
		p.check(err)
		if results[0].Outcome != wire.Applied {
			continue
		}
		p.touch(key)
		for p.next() {
			_, err := p.client.Get(context.Background(), key)
			p.check(err)
			if !errors.Is(err, client.ErrNotFound) {
				continue
			}
			p.succeeded(Expired)
			if lived := time.Since(start); lived < p.leastLife(ttl) {
				p.Broken(ExpiryNotEarly.errorf("%s was to live %s and was gone after %s", key, ttl, lived))
			}
			break
		}
	}
}
