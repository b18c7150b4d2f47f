package queue_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/queue"
)

// One program adds a job, and a worker does it.
func ExampleQueue_Take() {
	ctx := context.Background()
	c, err := client.New(client.Config{Endpoints: []string{os.Getenv("KVORUM_ENDPOINT")}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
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
