package embedded_test

import (
	"context"
	"fmt"
	"log"

	"github.com/kvorum/kvorum/embedded"
)

func ExampleStart() {
	ctx := context.Background()
	node, err := embedded.Start(ctx, embedded.Config{}) // with DataDir it keeps the data
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()

	if _, err := node.Client().Put(ctx, "user:a", []byte("Ada")); err != nil {
		log.Fatal(err)
	}
	item, err := node.Client().Get(ctx, "user:a")
	fmt.Println(string(item.Value), err)
	// Output: Ada <nil>
}
