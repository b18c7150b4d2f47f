package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// connect returns a client of the cluster that KVORUM_ENDPOINT names. The examples expect that the
// cluster is empty.
func connect() *client.Client {
	c, err := client.New(client.Config{Endpoints: []string{os.Getenv("KVORUM_ENDPOINT")}})
	check(err)
	return c
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Start `kvorum dev` first. In the other examples, connect stands for these lines.
func ExampleNew() {
	c, err := client.New(client.Config{
		Endpoints: []string{"http://127.0.0.1:8080"},
		Token:     os.Getenv("KVORUM_TOKEN"),
		// each write can be retried safely
	})
	check(err)
	defer c.Close()
	// Output:
}

// A write has three outcomes.
func ExampleClient_Put() {
	ctx, c := context.Background(), connect()
	defer c.Close()

	written, err := c.Put(ctx, "user:a", []byte("Ada"))
	switch {
	case err == nil:
		fmt.Println("stored at revision", written.Revision)
	case errors.Is(err, client.ErrUnknownOutcome):
		fmt.Println("may or may not be stored:", err)
	default:
		fmt.Println("not stored:", err)
	}
	// Output: stored at revision 1
}

func ExampleClient_Get() {
	ctx, c := context.Background(), connect()
	defer c.Close()
	_, err := c.Put(ctx, "user:a", []byte("Ada"))
	check(err)

	item, err := c.Get(ctx, "user:a")
	fmt.Println(string(item.Value), err)
	// Output: Ada <nil>
}

func ExampleClient_Create() {
	ctx, c := context.Background(), connect()
	defer c.Close()

	_, first := c.Create(ctx, "user:a", []byte("Ada"))
	_, second := c.Create(ctx, "user:a", []byte("Alan"))
	fmt.Println(first, errors.Is(second, client.ErrPreconditionFailed))
	// Output: <nil> true
}

func ExampleClient_Update() {
	ctx, c := context.Background(), connect()
	defer c.Close()

	_, err := c.Update(ctx, "user:a", []byte("Ada"))
	fmt.Println("the key is absent:", errors.Is(err, client.ErrPreconditionFailed))
	// Output: the key is absent: true
}

// Of two writers that know the same revision, only the first succeeds.
func ExampleClient_CompareAndSet() {
	ctx, c := context.Background(), connect()
	defer c.Close()
	written, err := c.Put(ctx, "seat:7", []byte("free"))
	check(err)

	_, first := c.CompareAndSet(ctx, "seat:7", []byte("Ada"), written.Revision)
	_, second := c.CompareAndSet(ctx, "seat:7", []byte("Alan"), written.Revision)
	fmt.Println(first, errors.Is(second, client.ErrPreconditionFailed))
	// Output: <nil> true
}

func ExampleClient_Delete() {
	ctx, c := context.Background(), connect()
	defer c.Close()
	_, err := c.Put(ctx, "user:a", []byte("Ada"))
	check(err)

	_, err = c.Delete(ctx, "user:a")
	check(err)
	_, err = c.Get(ctx, "user:a")
	fmt.Println(errors.Is(err, client.ErrNotFound))
	// Output: true
}

func ExampleClient_DeletePrefix() {
	ctx, c := context.Background(), connect()
	defer c.Close()
	for _, key := range []string{"cache:a", "cache:b", "user:a"} {
		_, err := c.Put(ctx, key, nil)
		check(err)
	}

	fmt.Println(c.DeletePrefix(ctx, "cache:", nil))
	// Output: 2 <nil>
}

// A rate limit: the counter expires an hour after its first increment.
func ExampleClient_Increment() {
	ctx, c := context.Background(), connect()
	defer c.Close()

	for range 3 {
		count, _, err := c.Increment(ctx, "requests:ada", 1, client.TTL(time.Hour))
		check(err)
		fmt.Println("allowed:", count <= 2)
	}
	// Output:
	// allowed: true
	// allowed: true
	// allowed: false
}

func ExampleClient_SetExpiry() {
	ctx, c := context.Background(), connect()
	defer c.Close()
	_, err := c.Put(ctx, "session:a", []byte("Ada"), client.TTL(time.Hour))
	check(err)

	written, err := c.SetExpiry(ctx, "session:a", 24*time.Hour)
	fmt.Println(written.ExpiresIn.Round(time.Hour), err)
	// Output: 24h0m0s <nil>
}

func ExampleClient_List() {
	ctx, c := context.Background(), connect()
	defer c.Close()
	for _, key := range []string{"user:b", "user:a", "order:1"} {
		_, err := c.Put(ctx, key, nil)
		check(err)
	}

	for item, err := range c.List(ctx, client.ListOptions{Prefix: "user:"}) {
		check(err)
		fmt.Println(item.Key)
	}
	// Output:
	// user:a
	// user:b
}

// A batch is not atomic: each operation has its own outcome.
func ExampleClient_Batch() {
	ctx, c := context.Background(), connect()
	defer c.Close()

	results, err := c.Batch(ctx, []client.Op{
		client.OpPut("user:a", []byte("Ada"), client.TTL(time.Hour)),
		client.OpPut("user:b", []byte("Bob"), client.IfPresent()),
	})
	check(err)
	fmt.Println(results[0].Outcome, results[1].Outcome)
	// Output: applied not-applied
}

// Both keys are written, or none.
func ExampleClient_Transact() {
	ctx, c := context.Background(), connect()
	defer c.Close()

	reply, err := c.Transact(ctx, client.Transaction{
		If: []client.Comparison{client.KeyAbsent("name:ada")},
		Then: []client.Op{
			client.OpPut("name:ada", []byte("user:2")),
			client.OpPut("user:2", []byte("Ada")),
		},
	})
	fmt.Println(reply.Succeeded, err)
	// Output: true <nil>
}

func ExampleClient_Watch() {
	ctx, c := context.Background(), connect()
	defer c.Close()

	for event, err := range c.Watch(ctx, client.WatchOptions{Prefix: "settings:"}) {
		check(err)
		switch event.Kind {
		case wire.EventReady:
			_, err = c.Put(ctx, "settings:theme", []byte("dark")) // usually by another program
			check(err)
		case wire.EventStale:
			log.Println("changes may be missing until the next EventReady:", event.Cause)
		default:
			fmt.Println(event.Kind, event.Item.Key, string(event.Item.Value))
			return
		}
	}
	// Output: put settings:theme dark
}
