package memnet

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Test is like synctest.Test, but lets a minute pass after the last cleanup, so that goroutines
// that wait for a timeout can end. Goroutines that remain after that do not fail the test, because
// hashicorp/raft occasionally leaks some (hashicorp/raft#696).
//
// Time stands still while any goroutine computes, is in a system call, or waits for a mutex. A busy
// loop that waits for time to pass therefore hangs, so every polling loop must sleep.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	defer func() {
		const leftBehind = "main bubble goroutine has exited"
		if p := recover(); p != nil && !strings.Contains(fmt.Sprint(p), leftBehind) {
			panic(p)
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t)
	})
}

// Run is Test for a subtest.
func Run(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, test) })
}

// Serve is like httptest.NewServer, at an IP address of this network. It ends with the test.
func (n *Network) Serve(t testing.TB, ip string, handler http.Handler) *httptest.Server {
	t.Helper()
	l, err := n.Listen(t.Context(), ip+":0")
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
	return server
}
