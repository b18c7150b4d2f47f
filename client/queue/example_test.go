package queue_test

import (
	"context"
	"fmt"
	"log"

	"github.com/kvorum/kvorum/client/queue"
	"github.com/kvorum/kvorum/embedded"
)

// One program adds a job, and a worker does it.
func ExampleQueue_Take() {
	ctx := context.Background()
	node, err := embedded.Start(ctx, embedded.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	c := node.Client() // or one of client.New
	q, err := queue.New(c, "mail", queue.Options{})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := q.Add(ctx, []byte("welcome Ada")); err != nil {
		log.Fatal(err)
	}
	job, err := q.Take(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", job.Value)
	if err := job.Done(ctx); err != nil { // without it, the job comes back
		log.Fatal(err)
	}
	// Output: welcome Ada
}
