package lock

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

const (
	// The key of a ticket consists of the lock's key, queueInfix, a number with ticketDigits
	// digits, "-" and a random id.
	queueInfix   = "/queue/"
	ticketDigits = 12

	// A ticket has the TTL of its lock, clamped to these limits. A short TTL is harmless, because a
	// waiter whose ticket has expired stores the same ticket again and so regains its position.
	minTicketTTL = time.Second
	maxTicketTTL = 5 * time.Second

	// queueTimeout limits each operation on the queue. Listing the tickets needs all shards, but a
	// lock must keep working as long as the shard of its own key works.
	queueTimeout = 2 * time.Second
	// recheckInterval limits how long a waiter watches one ticket before it lists the queue again,
	// because the ticket's shard may have failed.
	recheckInterval = 10 * time.Second
	retryPause      = 100 * time.Millisecond
)

// waiter represents one caller in the queue of a lock. The package comment describes the rules. The
// queue only decides who tries to take the lock next, so its errors are not reported. A nil waiter
// ignores the queue.
type waiter struct {
	client *client.Client
	prefix string // the common prefix of the keys of all tickets
	value  []byte
	ttl    time.Duration

	// These fields hold the result of the last listing.
	ahead      string // key of the ticket directly before this waiter, or "" if there is none
	nextNumber uint64 // a number above those of all tickets before this waiter, or 0 if the listing failed

	ticket   string // key of this waiter's ticket; "" before join
	stop     context.CancelFunc
	renewing sync.WaitGroup
}

func newWaiter(c *client.Client, lockKey string, o Options) *waiter {
	if o.Unordered {
		return nil
	}
	return &waiter{
		client: c,
		prefix: lockKey + queueInfix,
		value:  []byte(o.Value),
		ttl:    min(max(o.TTL, minTicketTTL), maxTicketTTL),
	}
}

// isFirst reads the queue. It reports true if nobody is ahead, or if the queue cannot be read.
func (w *waiter) isFirst(ctx context.Context) bool {
	if w == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	for {
		var err error
		w.ahead, w.nextNumber, err = w.list(ctx)
		if err == nil || isRefusal(err) || pause(ctx, retryPause) != nil {
			return w.ahead == ""
		}
	}
}

// isRefusal reports whether the same request would fail again.
func isRefusal(err error) bool {
	var e *client.Error
	return errors.As(err, &e) && e.Status/100 == 4 && e.Status != http.StatusTooManyRequests
}

func (w *waiter) list(ctx context.Context) (ahead string, nextNumber uint64, err error) {
	nextNumber = 1
	for item, err := range w.client.List(ctx, client.ListOptions{Prefix: w.prefix, Consistency: wire.Linearizable}) {
		if err != nil {
			return "", 0, err
		}
		digits, _, _ := strings.Cut(strings.TrimPrefix(item.Key, w.prefix), "-")
		number, err := strconv.ParseUint(digits, 10, 64)
		isTicket := err == nil && len(digits) == ticketDigits && item.ExpiresIn > 0
		if isTicket && (w.ticket == "" || item.Key < w.ticket) {
			ahead, nextNumber = item.Key, number+1
		}
	}
	return ahead, nextNumber, nil
}

// awaitTurn joins the queue, and returns when this waiter is first or ctx ends. The caller must
// call isFirst before awaitTurn, and leave when it is done with the queue.
func (w *waiter) awaitTurn(ctx context.Context) {
	if w == nil {
		return
	}
	if w.nextNumber == 0 {
		w.isFirst(ctx) // the last listing failed, perhaps during a leader election that is over now
	}
	if w.ticket == "" && w.nextNumber > 0 {
		w.join(ctx)
	}
	for w.ahead != "" && ctx.Err() == nil {
		w.awaitRemoval(ctx, w.ahead)
		w.isFirst(ctx)
	}
}

// join stores a ticket, and renews it until leave is called.
func (w *waiter) join(ctx context.Context) {
	w.ticket = fmt.Sprintf("%s%0*d-%s", w.prefix, ticketDigits, w.nextNumber, rand.Text())
	ctx, w.stop = context.WithCancel(ctx)
	w.renewing.Add(1)
	go func() {
		defer w.renewing.Done()
		for ctx.Err() == nil {
			begun := time.Now()
			// Do not cancel the request with ctx. A cancelled request could still take effect, and
			// store the ticket after leave has deleted it.
			storing, cancel := context.WithTimeout(context.WithoutCancel(ctx), queueTimeout)
			// after an error, the next iteration tries again
			_, _ = w.client.Put(storing, w.ticket, w.value, client.TTL(w.ttl))
			cancel()
			_ = pause(ctx, w.ttl/3-time.Since(begun))
		}
	}()
}

// awaitRemoval waits until key is absent. It returns early after an error or after recheckInterval,
// so the caller must check again.
func (w *waiter) awaitRemoval(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(ctx, recheckInterval)
	defer cancel()
	present := false
	for event, err := range w.client.Watch(ctx, client.WatchOptions{Key: key}) {
		switch {
		case err != nil:
			_ = pause(ctx, retryPause)
			return
		case event.Kind == wire.EventStale: // the watch resumes, or recheckInterval passes
		case event.Kind == wire.EventPut:
			present = true
		case event.Kind != wire.EventReady || !present:
			return
		}
	}
}

// leave deletes the ticket, even if ctx has ended.
func (w *waiter) leave(ctx context.Context) {
	if w == nil || w.ticket == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), queueTimeout)
	defer cancel()
	w.stop()
	w.renewing.Wait()
	_, _ = w.client.Delete(ctx, w.ticket) // if this fails, the ticket expires
}
