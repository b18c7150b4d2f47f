package workload

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/lease"
	"github.com/kvorum/kvorum/client/wire"
)

// heldLease is a lease with keys in several slots, which no other client writes. The keys must
// exist for the time to live after each renewal, and must disappear atomically when the holder ends
// the lease.
type heldLease struct {
	*application
	lease *lease.Lease
	ttl   time.Duration
	keys  []string
	until time.Time // no key may expire before this time

	hasLostKeys bool // KeepAlive has reported lost keys
}

// holdLeases takes one lease after the other. It ends most of them, and lets the others expire.
func (p *application) holdLeases() {
	for n := 0; p.next(); n++ {
		l := &heldLease{application: p, ttl: time.Duration(1000+p.random.IntN(2000)) * time.Millisecond}
		if !l.grant(n) {
			continue
		}
		p.succeeded(Leased)
		for p.next() && p.random.IntN(8) > 0 && l.keepAlive() {
			l.checkPresent()
		}
		l.checkExpires()
		if p.random.IntN(3) == 0 {
			l.loseKey()
			continue
		}
		if p.random.IntN(4) > 0 {
			l.end()
			continue
		}
		for p.next() && time.Now().Before(l.until) {
			l.checkPresent()
		}
	}
}

// grant reports whether the lease has begun, and has all its keys.
func (l *heldLease) grant(n int) bool {
	var err error
	l.until = time.Now().Add(l.leastLife(l.ttl))
	l.lease, err = lease.Grant(context.Background(), l.client, "", l.ttl)
	for i := 0; i < 3 && err == nil; i++ {
		l.keys = append(l.keys, fmt.Sprintf("%sleased%d-%d-%c", applicationPrefix, l.number, n, 'a'+(n+i)%26))
		err = l.lease.Put(context.Background(), l.keys[i], []byte("x"))
	}
	l.checkError(err)
	return err == nil
}

// keepAlive renews the lease. It returns false if the lease has ended or has lost keys.
func (l *heldLease) keepAlive() bool {
	began := time.Now()
	err := l.lease.KeepAlive(context.Background())
	var lost *lease.LostError
	if errors.As(err, &lost) {
		l.hasLostKeys = true
		l.checkInTime(lost)
		return false
	}
	l.checkError(err)
	if err == nil {
		l.until = began.Add(l.leastLife(l.ttl))
	}
	return !errors.Is(err, lease.ErrEnded)
}

// end ends the lease. It reads the keys during and after the call, to check that they disappear
// atomically.
func (l *heldLease) end() {
	var reading sync.WaitGroup
	reading.Go(func() {
		for range 3 {
			if n, isKnown := l.present(); isKnown && n > 0 && n < len(l.keys) {
				l.checkInTime(fmt.Errorf("only %d of its keys are there while it ends", n))
			}
		}
	})
	err := l.lease.End(context.Background())
	reading.Wait()
	l.checkError(err)
	if n, isKnown := l.present(); err == nil && isKnown && n > 0 {
		l.Broken(LeaseKeys.errorf("the lease of %q has ended, and %d of its keys are there", l.keys, n))
	}
}

// checkExpires checks that a random key of the lease has a time to live, so that it would not
// outlive a holder that dies.
func (l *heldLease) checkExpires() {
	item := get(l.client, oneOf(l.random, l.keys...))
	if item.isAnswer() && item.found() != nil && (item.ExpiresIn == 0 || item.ExpiresIn > l.ttl+ttlSlack) {
		l.Broken(LeaseKeys.errorf("%s is %s, and its lease lives for %s", item.Key, describe(&item.Item), l.ttl))
	}
}

// loseKey overwrites a key without the lease, as another client would. Afterwards the lease must
// neither renew nor delete that key.
func (l *heldLease) loseKey() {
	ctx, key := context.Background(), oneOf(l.random, l.keys...)
	written, err := l.client.Put(ctx, key, []byte("x"))
	if l.check(err); err != nil {
		return
	}
	if l.random.IntN(2) == 0 && l.lease.KeepAlive(ctx) == nil && !l.hasLostKeys {
		l.Broken(LeaseKeys.errorf("somebody else has written %s, and its lease does not report that", key))
	}
	l.check(l.lease.End(ctx))
	if item := get(l.client, key); item.isAnswer() && item.Revision != written.Revision {
		l.Broken(LeaseKeys.errorf("somebody else has written revision %d of %s, and its former lease has made it %s",
			written.Revision, key, describe(item.found())))
	}
}

// present returns how many of the lease's keys exist, as read by one transaction.
func (l *heldLease) present() (n int, isKnown bool) {
	var reads wire.TransactionRequest
	for _, key := range l.keys {
		reads.Then = append(reads.Then, wire.BatchOperation{Op: "get", Key: []byte(key)})
	}
	reply, err := sendTransaction(context.Background(), l.client, reads)
	l.check(err)
	for _, o := range reply.Results {
		if o.Status == http.StatusOK {
			n++
		}
	}
	return n, err == nil && !reply.Replayed
}

func (l *heldLease) checkPresent() {
	if n, isKnown := l.present(); isKnown && n < len(l.keys) {
		l.checkInTime(fmt.Errorf("only %d of its keys are there", n))
	}
}

func (l *heldLease) checkError(err error) {
	if errors.Is(err, lease.ErrEnded) {
		l.checkInTime(err)
	} else {
		l.check(err)
	}
}

// checkInTime reports the given error as a broken promise, unless the keys may legitimately have
// expired by now.
func (l *heldLease) checkInTime(seen error) {
	if left := time.Until(l.until); left > 0 {
		l.Broken(LeaseKeys.errorf("the lease of %q lives for %s more at least, but: %v", l.keys, left, seen))
	}
}
