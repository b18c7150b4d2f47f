package lock_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lock"
)

// The work ends when it is done, or when the lock is lost.
func ExampleAcquire() {
	ctx := context.Background()
	c, err := client.New(client.Config{Endpoints: []string{os.Getenv("KVORUM_ENDPOINT")}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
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
	go func() {
		<-l.Lost()
		stop()
	}()
	writeReport(working, l.Token())
	// Output: written with a token: true
}

// writeReport stands for work that ends with its context, and sends the token with each write.
func writeReport(_ context.Context, token uint64) { fmt.Println("written with a token:", token > 0) }
