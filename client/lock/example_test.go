package lock_test

import (
	"context"
	"fmt"
	"log"

	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/embedded"
)

// The work ends when it is done, or when the lock is lost.
func ExampleAcquire() {
	ctx := context.Background()
	node, err := embedded.Start(ctx, embedded.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	c := node.Client() // or one of client.New
	l, err := lock.Acquire(ctx, c, "report", lock.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer func() {
		if err := l.Release(ctx); err != nil {
			log.Print("the lock is free after its TTL at the latest: ", err)
		}
	}()

	working, stop := context.WithCancel(ctx)
	defer stop()
	go func() { <-l.Lost(); stop() }()
	writeReport(working, l.Token())
	// Output: written with a token: true
}

// writeReport stands for work that ends with its context, and sends the token with each write.
func writeReport(_ context.Context, token uint64) { fmt.Println("written with a token:", token > 0) }
