// Package connect makes the client of the examples.
package connect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
)

// Main runs an example until it ends or is interrupted.
func Main(run func(ctx context.Context, c *client.Client, args []string, out io.Writer) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	c, err := Client()
	if err == nil {
		err = run(ctx, c, os.Args[1:], os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// Client returns a client of the nodes in KVORUM_ENDPOINT, or else of 'kvorum dev'.
func Client() (*client.Client, error) {
	endpoints := strings.Split(cmp.Or(os.Getenv("KVORUM_ENDPOINT"), "127.0.0.1:8080"), ",")
	for i, endpoint := range endpoints {
		if !strings.Contains(endpoint, ":") {
			endpoint += ":8080"
		}
		if !strings.Contains(endpoint, "://") {
			endpoints[i] = "http://" + endpoint
		}
	}
	return client.New(client.Config{
		Endpoints: endpoints,
		// Without this timeout, a watch would retry silently forever if no node is running.
		Retry: client.RetryPolicy{UnreachableTimeout: 3 * time.Second},
	})
}
