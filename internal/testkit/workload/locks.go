package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/election"
	"github.com/kvorum/kvorum/client/lock"
)

// fencing is shared by clients that take the same lock in turns. A later holder must have a higher
// token, and a holder that has lost the lock must not be able to write with the lock's Condition.
type fencing struct {
	mu      sync.Mutex
	highest uint64 // highest token of any holder so far
	tokens  map[uint64]bool
	writes  map[uint64]uint64 // tokens by revision of fencedKey
}

// fencedKey holds the token of its last writer. It is in a different slot than the lock.
const fencedKey = applicationPrefix + "fenced-r"

func (f *fencing) run(p *application) {
	for p.next() {
		before := f.begin()
		waiting, cancel := context.WithTimeout(p.ctx, 10*time.Second)
		l, err := lock.Acquire(waiting, p.client, "lock-s", lock.Options{
			TTL:    2 * time.Second,
			Prefix: applicationPrefix,
		})
		cancel()
		p.check(err)
		if err != nil {
			continue
		}
		p.succeeded(Locked)
		if err := f.got(l.Token(), before); err != nil {
			p.Broken(LockFencing.errorf("%v", err))
		}
		for p.next() && p.random.IntN(4) > 0 {
			f.write(p, l)
		}
		if f.begin() > l.Token() { // the lock has expired, and another client has taken it
			p.succeeded(LockTakenOver)
		}
		p.check(l.Release(context.Background()))
		if p.next() { // write after the release, when another client may hold the lock
			f.write(p, l)
		}
	}
}

// begin returns the highest token so far.
func (f *fencing) begin() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.highest
}

// got records the token of a new holder, and returns an error if the token is not new or not high
// enough. before is the highest token at the time when the holder began to wait.
func (f *fencing) got(token, before uint64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	had := f.tokens[token]
	f.tokens[token], f.highest = true, max(f.highest, token)
	if had || token <= before {
		return fmt.Errorf("a new holder of a lock has token %d; another one had %d before", token, max(before, token))
	}
	return nil
}

// write stores the lock's token in fencedKey, on the condition that this client still holds the
// lock.
func (f *fencing) write(p *application, l *lock.Lock) {
	reply, err := p.client.Transact(context.Background(), client.Transaction{
		If:   []client.Comparison{l.Condition()},
		Then: []client.Op{client.OpPut(fencedKey, strconv.AppendUint(nil, l.Token(), 10))},
	})
	p.check(err)
	if err != nil || !reply.Succeeded || reply.Replayed || reply.Results[0].Revision == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writes[reply.Results[0].Revision] = l.Token()
}

// check reports any write to fencedKey that took effect after a write by a later holder.
func (f *fencing) check(broken func(error)) {
	latest := uint64(0)
	for _, revision := range slices.Sorted(maps.Keys(f.writes)) {
		token := f.writes[revision]
		if token < latest {
			broken(LockFencing.errorf(
				"the holder of a lock with token %d wrote revision %d, after a holder with token %d",
				token, revision, latest))
		}
		latest = max(latest, token)
	}
}

// waitInQueue stores a ticket for a fake waiter that never takes its turn, and then tries to
// acquire the free lock. It must not get the lock before that ticket has expired.
func (p *application) waitInQueue() {
	// The ticket's time to live is shorter than 2 s, the time after which a waiter ignores a queue
	// that it cannot read.
	const name, ttl = "lock-u", 1500 * time.Millisecond
	for p.next() {
		ticket := fmt.Sprintf("%s%s/queue/%012d-%c",
			applicationPrefix, name, 2+p.random.IntN(100), 'a'+p.random.IntN(26))
		start := time.Now()
		_, err := p.client.Put(p.ctx, ticket, nil, client.TTL(ttl))
		p.check(err)
		if err != nil {
			continue
		}
		waiting, cancel := context.WithTimeout(p.ctx, 10*time.Second)
		l, err := lock.Acquire(waiting, p.client, name, lock.Options{TTL: 2 * time.Second, Prefix: applicationPrefix})
		cancel()
		p.check(err)
		if err != nil {
			continue
		}
		if waited := time.Since(start); waited < p.leastLife(ttl) {
			p.Broken(LockFairness.errorf("a lock was taken %s after an earlier waiter had stored %s for %s",
				waited, ticket, ttl))
		}
		p.check(l.Release(context.Background()))
	}
}

const electionName = "leader-t"

// campaign repeatedly wins the election, leads for some time, and resigns. All candidates share f,
// which checks that a later leader has a higher token.
func (f *fencing) campaign(p *application) {
	for n := 0; p.next(); n++ {
		value, before := fmt.Sprintf("%d-%d", p.number, n), f.begin()
		waiting, cancel := context.WithTimeout(p.ctx, 10*time.Second)
		leadership, err := election.Campaign(waiting, p.client, electionName, value, 2*time.Second)
		cancel()
		p.check(err)
		if err != nil {
			continue
		}
		p.succeeded(Elected)
		if err := f.got(leadership.Token(), before); err != nil {
			p.Broken(ElectionLeader.errorf("in an election: %v", err))
		}
		p.observeLeader(value)
		p.check(leadership.Resign(context.Background()))
	}
}

// observeLeader observes the election for some time while this client leads with the value own.
// Renewals of the leadership must not appear to the observer as new leaders.
func (p *application) observeLeader(own string) {
	leading, cancel := context.WithTimeout(p.ctx, time.Duration(p.random.IntN(3000))*time.Millisecond)
	defer cancel()
	last := ""
	for value, err := range election.Observe(leading, p.client, electionName) {
		p.check(err)
		if value == own && last == own {
			p.Broken(ElectionLeader.errorf("leader %s was observed twice in a row", own))
		}
		last = value
	}
}
