package network

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// lookupWait is how long a dial waits for DNS before it falls back on an earlier answer.
	lookupWait = 250 * time.Millisecond
	// lookupTimeout leaves a resolver the time to try three servers.
	lookupTimeout = 15 * time.Second
)

// Dialer is like Dial, but for a fixed set of peers that must stay reachable while DNS is down or
// slow. In that case it uses the last answer for a name, as in RFC 8767 (serve-stale). That address
// may belong to another host by now, so the caller must verify who answers.
type Dialer struct {
	dial   func(ctx context.Context, address string) (net.Conn, error)
	lookup func(ctx context.Context, host string) ([]string, error)

	mu      sync.Mutex          // guards the rest
	last    map[string][]string // IP addresses by name
	running map[string]*lookup  // by name
}

type lookup struct {
	began time.Time
	done  chan struct{} // closed when err is set
	err   error
}

// NewDialer returns a Dialer that knows no name yet.
func NewDialer() *Dialer {
	return &Dialer{dial: dial, lookup: lookupHost, last: map[string][]string{}, running: map[string]*lookup{}}
}

// Dial opens a stream to host:port. A DNS lookup may continue in the background after Dial returns,
// for at most 15 s.
func (d *Dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP == nil || host == "" {
		return d.dial(ctx, address)
	}
	l, known := d.start(host)
	if len(known) == 0 || l.isAnswered(ctx) {
		return d.dial(ctx, address) // by name, so that IPv4 and IPv6 are tried in parallel
	}
	var errs []error
	for i, ip := range known {
		conn, err := d.dialOneOf(ctx, net.JoinHostPort(ip, port), len(known)-i)
		if err == nil {
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// dialOneOf dials one address. It divides the time until ctx's deadline evenly among the given
// number of remaining addresses.
func (d *Dialer) dialOneOf(ctx context.Context, address string, addresses int) (net.Conn, error) {
	if deadline, has := ctx.Deadline(); has {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/time.Duration(addresses))
		defer cancel()
	}
	return d.dial(ctx, address)
}

// start begins a lookup of host unless one is already running. It returns the lookup, and the
// addresses from the last successful lookup.
func (d *Dialer) start(host string) (l *lookup, known []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if l = d.running[host]; l == nil {
		l = &lookup{began: time.Now(), done: make(chan struct{})}
		d.running[host] = l
		go d.resolve(host, l)
	}
	return l, d.last[host]
}

func (d *Dialer) resolve(host string, l *lookup) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	found, err := d.lookup(ctx, host)
	d.mu.Lock()
	defer d.mu.Unlock()
	var failure *net.DNSError
	switch {
	case err == nil:
		d.last[host] = found
	case errors.As(err, &failure) && failure.IsNotFound: // "no such host" is a valid answer, not a failure of DNS
		delete(d.last, host)
	default:
		l.err = err
	}
	delete(d.running, host)
	close(l.done)
}

// isAnswered reports whether DNS answers within lookupWait.
func (l *lookup) isAnswered(ctx context.Context) bool {
	select {
	case <-l.done:
		return l.err == nil
	case <-time.After(lookupWait - time.Since(l.began)):
	case <-ctx.Done():
	}
	return false
}
