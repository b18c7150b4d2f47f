// Command counter counts visits of pages, in all and for each day. Start 'kvorum dev', then:
//
//	go run ./examples/counter /index.html     # prints 1 today, 1 in all
//	go run ./examples/counter /index.html     # prints 2 today, 2 in all
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/examples/internal/connect"
)

// visit counts one visit. Many processes may call it at the same time. The client retries an
// increment whose reply was lost, and the visit is still counted only once.
func visit(ctx context.Context, c *client.Client, page string, now time.Time) (today, all int64, err error) {
	all, _, err = c.Increment(ctx, "visits:"+page, 1)
	if err != nil {
		return 0, 0, err
	}
	// The daily counters expire after a month.
	today, _, err = c.Increment(ctx, "visits:"+now.UTC().Format(time.DateOnly)+":"+page, 1, client.TTL(31*24*time.Hour))
	return today, all, err
}

func main() { connect.Main(run) }

func run(ctx context.Context, c *client.Client, args []string, out io.Writer) error {
	if len(args) != 1 {
		return errors.New("usage: counter PAGE")
	}
	today, all, err := visit(ctx, c, args[0], time.Now())
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%d today, %d in all\n", today, all)
	return err
}
