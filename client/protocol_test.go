package client_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
)

// TestClientDoesNotUseHTTP2 matters because the client's proofs that a write was not applied rely
// on how net/http treats connections in HTTP/1.1. The TLS configuration comes from an HTTP client
// that uses HTTP/2, as an application's might.
func TestClientDoesNotUseHTTP2(t *testing.T) {
	protocols := make(chan string, 100)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		protocols <- r.Proto
		w.WriteHeader(http.StatusBadRequest)
	}))
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	defer server.Close()
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2", "http/1.1"}}
	kv, err := client.New(client.Config{Endpoints: []string{server.URL}, TLS: config, Timeout: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	_, err = kv.Get(t.Context(), "k")
	if len(protocols) == 0 {
		t.Fatalf("no request has arrived: %v", err)
	}
	if got := <-protocols; got != "HTTP/1.1" {
		t.Errorf("the client speaks %s", got)
	}
}
