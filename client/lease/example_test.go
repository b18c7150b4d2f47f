package lease_test

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lease"
)

// A service registers its address for as long as it runs.
func ExampleGrant() {
	c, err := client.New(client.Config{Endpoints: []string{"http://127.0.0.1:8080"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx := context.Background()
	const ttl = 15 * time.Second
	l, err := lease.Grant(ctx, c, ttl)
	if err != nil {
		log.Fatal(err)
	}
	if err := l.Put(ctx, "services:mail", []byte("10.0.0.7:25")); err != nil {
		log.Fatal(err)
	}
	for range time.Tick(ttl / 3) {
		if err := l.KeepAlive(ctx); errors.Is(err, lease.ErrEnded) {
			log.Fatal("the address is no longer registered")
		} else if err != nil {
			log.Print("trying again soon: ", err)
		}
	}
}
