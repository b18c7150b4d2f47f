//go:build go1.25

package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// dialled counts connections asked for; each is answered by what answer gives for its number, from
// 1.
func dialled(answer func(n int) error) (count *int, dial func(context.Context, string) (net.Conn, error)) {
	count = new(int)
	return count, func(ctx context.Context, address string) (net.Conn, error) {
		*count++
		if err := answer(*count); err != nil {
			return nil, &net.OpError{Op: "dial", Err: err}
		}
		var d net.Dialer
		return d.DialContext(ctx, "tcp", address)
	}
}

// TestOperationEndsEarlyWithoutListener: if every endpoint certainly has no listener, an operation
// ends early. If one does not answer, or has answered before, it is tried again as usual.
func TestOperationEndsEarlyWithoutListener(t *testing.T) {
	unknownName := &net.DNSError{Err: "no such host", IsNotFound: true}
	for name, test := range map[string]struct {
		answer func(endpoint int) error
		bound  time.Duration
		want   int
	}{
		// both endpoints
		"refused":      {func(int) error { return syscall.ECONNREFUSED }, time.Nanosecond, 2},
		"no such name": {func(int) error { return unknownName }, time.Nanosecond, 2},
		"silent":       {func(int) error { return syscall.ETIMEDOUT }, time.Nanosecond, 9},
		"one of two is silent": {
			func(n int) error { return []error{syscall.ECONNREFUSED, syscall.EHOSTUNREACH}[n%2] }, time.Nanosecond, 9,
		},
		"repeated like any":     {func(int) error { return syscall.ECONNREFUSED }, 0, 9},
		"within the bound, too": {func(int) error { return syscall.ECONNREFUSED }, time.Hour, 9},
	} {
		dial := func(_ context.Context, address string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: test.answer(map[string]int{"a:1": 1, "b:1": 2}[address])}
		}
		c := connect(t, func(config *Config) {
			config.Dial, config.Retry.UnreachableTimeout, config.Retry.MaxAttempts = dial, test.bound, 9
		}, "http://a:1", "http://b:1")
		_, err := c.Put(t.Context(), "k", nil)
		attempts := err.(*Error).Attempts
		if attempts != test.want || !errors.Is(err, ErrNotApplied) || !errors.Is(err, ErrUnavailable) {
			t.Errorf("%s: %d attempts, want %d: %v", name, attempts, test.want, err)
		}
	}
}

// TestMachineThatIsOffIsLeftEarly: its address neither takes nor refuses a connection. The client
// goes on to the next endpoint long before AttemptTimeout.
func TestMachineThatIsOffIsLeftEarly(t *testing.T) {
	const off = "off:1"
	c, _ := serve(t, func(config *Config) {
		config.Endpoints = append([]string{"http://" + off}, config.Endpoints...)
		config.AttemptTimeout, config.ConnectTimeout = time.Hour, 100*time.Millisecond
		config.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if address == off {
				<-ctx.Done()
			}
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}, done(http.StatusOK))
	if _, err := c.Put(t.Context(), "k", nil); err != nil {
		t.Error(err)
	}
}

// TestRestartingNodeIsRetried: a node that has answered before may refuse connections while it
// restarts.
func TestRestartingNodeIsRetried(t *testing.T) {
	t.Parallel()
	busy := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		wire.NewProblem(wire.CodeDraining, "being stopped").Write(w)
	}
	count, dial := dialled(func(n int) error {
		if n == 1 || n == 5 {
			return nil
		}
		return syscall.ECONNREFUSED
	})
	c, _ := serve(t, func(config *Config) {
		config.Dial = dial
		config.Retry.UnreachableTimeout = time.Nanosecond
	}, busy, done(http.StatusOK))
	if _, err := c.Put(t.Context(), "k", nil); err != nil || *count != 5 {
		t.Errorf("%d connections: %v", *count, err)
	}
}
