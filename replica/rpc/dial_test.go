package rpc

import (
	"sync"
	"testing"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestSlowNodeGetsFewHandshakes dials a node that does not answer, for many requests at once.
func TestSlowNodeGetsFewHandshakes(t *testing.T) { memnet.Test(t, testSlowNodeGetsFewHandshakes) }

func testSlowNodeGetsFewHandshakes(t *testing.T) {
	var memory memnet.Network
	l, err := memory.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan int)
	go func() {
		n := 0
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			defer conn.Close()
			n++
		}
		accepted <- n
	}()
	const requests = 100
	client := NewClient(ClientConfig{
		Security: peer.NewSecurity([]access.Secret{access.NewSecret()}),
		Dial:     memory.Dial,
	})
	var dials sync.WaitGroup
	for range requests {
		dials.Go(func() { _, _ = client.dialer.dial(t.Context(), endpoint{address: l.Addr().String()}) })
	}
	dials.Wait()
	l.Close()
	if n := <-accepted; n > requests/4 {
		t.Errorf("%d requests have begun %d handshakes", requests, n)
	}
}
