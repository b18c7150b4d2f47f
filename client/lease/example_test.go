package lease_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lease"
)

// A service registers its address for as long as it runs.
func ExampleGrant() {
	ctx := context.Background()
	c, err := client.New(client.Config{Endpoints: []string{os.Getenv("KVORUM_ENDPOINT")}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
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
