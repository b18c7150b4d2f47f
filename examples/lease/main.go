// Command lease registers a service for as long as it runs. Start 'kvorum dev', then:
//
//	go run ./examples/lease mail 10.0.0.7:25
//
// and in another terminal:
//
//	kvorum watch --prefix services:
//
// After Ctrl-C, both keys of the service are deleted at once. After kill -9, they expire within 6
// seconds.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lease"
	"github.com/kvorum/kvorum/examples/internal/connect"
)

const ttl = 6 * time.Second

// register keeps the keys of a service until ctx ends.
func register(ctx context.Context, l *lease.Lease, name, address string, out io.Writer) error {
	if err := l.Put(ctx, "services:"+name+":address", []byte(address)); err != nil {
		return err
	}
	if err := l.Put(ctx, "services:"+name+":since", []byte(time.Now().Format(time.RFC3339))); err != nil {
		return err
	}
	fmt.Fprintln(out, name, "is registered")
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(ttl / 3):
		}
		err := l.KeepAlive(ctx)
		if _, lost := errors.AsType[*lease.LostError](err); lost || errors.Is(err, lease.ErrEnded) {
			return err
		}
		if err != nil && ctx.Err() == nil {
			fmt.Fprintln(out, "trying again soon:", err)
		}
	}
}

func main() { connect.Main(run) }

func run(ctx context.Context, c *client.Client, args []string, out io.Writer) error {
	if len(args) != 2 {
		return errors.New("usage: lease SERVICE ADDRESS")
	}
	l, err := lease.Grant(ctx, c, "", ttl)
	if err != nil {
		return err
	}
	if err := register(ctx, l, args[0], args[1], out); err != nil {
		return err // without renewals the keys expire
	}
	return l.End(context.WithoutCancel(ctx))
}
