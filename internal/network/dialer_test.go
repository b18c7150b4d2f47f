package network

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestDialerOutlastsDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewDialer()
		for _, step := range []struct {
			name, answer string
			err          error
			takes        time.Duration
			want         string
		}{
			{name: "first", answer: "192.0.2.1", want: "n1:7"},
			{name: "works", answer: "192.0.2.2", want: "n1:7"},
			{name: "fails", err: &net.DNSError{IsTemporary: true}, want: "192.0.2.2:7"},
			{name: "slow", answer: "192.0.2.3", takes: 5 * time.Second, want: "192.0.2.2:7"},
			{name: "hangs", err: &net.DNSError{IsTimeout: true}, takes: lookupTimeout, want: "192.0.2.3:7"},
			{name: "name is gone", err: &net.DNSError{IsNotFound: true}, want: "n1:7"},
			{name: "fails afterwards", err: &net.DNSError{IsTemporary: true}, want: "n1:7"},
		} {
			got, start := "", time.Now()
			d.dial = func(_ context.Context, address string) (net.Conn, error) {
				got = address
				return nil, nil
			}
			d.lookup = func(context.Context, string) ([]string, error) {
				time.Sleep(step.takes)
				return []string{step.answer}, step.err
			}
			if _, err := d.Dial(t.Context(), "n1:7"); err != nil || got != step.want || time.Since(start) > lookupWait {
				t.Errorf("%s: dialed %s after %s, want %s: %v", step.name, got, time.Since(start), step.want, err)
			}
			time.Sleep(step.takes)
			synctest.Wait()
		}
	})
}
