package workload

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// The clients in this file check that things happen promptly. Faults can delay anything, so each
// client retries until one attempt is in time. This finds bugs that make something late every time,
// such as an event that is only sent with the next heartbeat.

// onceInTime repeats attempt until it returns nil, each time at a random node and with a new name.
func (p *application) onceInTime(attempt func(c *client.Client, name string) error) {
	p.sleep(time.Duration(p.random.IntN(6000)) * time.Millisecond)
	p.eventually(func() error {
		c := p.newClient(p.random.IntN(len(p.Endpoints)), func(*client.Config) {})
		defer c.Close()
		return attempt(c, fmt.Sprint("prompt", p.random.Uint32()))
	})
}

// expireInTime stores a key with a time to live, and checks that a watcher promptly sees both the
// put and the expiry.
func (p *application) expireInTime() {
	const ttl, delay = time.Second, 700 * time.Millisecond
	p.onceInTime(func(c *client.Client, name string) error {
		ctx, cancel := context.WithTimeout(context.Background(), ttl+delay)
		defer cancel()
		key, promise := applicationPrefix+name, WatchProgress
		for event := range c.Watch(ctx, client.WatchOptions{Key: key}) {
			switch event.Kind {
			case wire.EventReady:
				_, err := c.Create(ctx, key, nil, client.TTL(ttl))
				p.check(err)
			case wire.EventPut:
				promise = ExpiryProgress
			case wire.EventExpired:
				return nil
			}
		}
		return promise.errorf("a watcher never sees a key that lives for %s come and go within %s", ttl, ttl+delay)
	})
}

// handOverInTime holds a claim for longer than its time to live, and then releases it. The waiter
// must get the claim sooner than it would if the claim had merely expired.
func (p *application) handOverInTime() {
	take := oneOf[claimer](p.random, claimLock, claimLeadership, claimJob)
	const hold, delay = handoverTTL * 3 / 2, handoverTTL * 6 / 10
	p.onceInTime(func(c *client.Client, name string) error {
		ctx, cancel := context.WithTimeout(context.Background(), hold+delay)
		defer cancel()
		first, err := take(ctx, c, name, true)
		if err != nil {
			return LockProgress.errorf("%v", err)
		}
		wasLost := make(chan bool)
		go func() {
			select {
			case <-first.holder.Lost():
				wasLost <- true
			case <-time.After(hold):
				p.check(first.release(ctx))
				wasLost <- false
			}
		}()
		second, err := take(ctx, c, name, false)
		if err == nil {
			p.check(second.release(ctx))
		}
		if lost := <-wasLost; lost || err != nil {
			return LockProgress.errorf(
				"a holder never keeps its claim for %s and hands it over within %s; lost: %t, the waiter: %v",
				hold, delay, lost, err)
		}
		return nil
	})
}
