package lease_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/kvorum/kvorum/client/lease"
	"github.com/kvorum/kvorum/embedded"
)

// A service registers its address for as long as it runs.
func ExampleGrant() {
	ctx := context.Background()
	node, err := embedded.Start(ctx, embedded.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	c := node.Client() // or one of client.New
	const ttl = 15 * time.Second
	l, err := lease.Grant(ctx, c, "", ttl)
	if err != nil {
		log.Fatal(err)
	}
	if err := l.Put(ctx, "services:mail", []byte("10.0.0.7:25")); err != nil {
		log.Fatal(err)
	}
	err = l.KeepAlive(ctx) // repeat this three times in each ttl
	fmt.Println("no longer registered:", errors.Is(err, lease.ErrEnded))
	// Output: no longer registered: false
}
