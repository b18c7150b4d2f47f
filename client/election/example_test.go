package election_test

import (
	"context"
	"fmt"
	"log"

	"github.com/kvorum/kvorum/client/election"
	"github.com/kvorum/kvorum/embedded"
)

// Start this program on several machines. One leads, and the others wait.
func ExampleCampaign() {
	ctx := context.Background()
	node, err := embedded.Start(ctx, embedded.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	c := node.Client() // or one of client.New
	leadership, err := election.Campaign(ctx, c, "scheduler", "10.0.0.7:9000", 0)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("leading") // work until leadership.Lost() is closed, then campaign again
	if err := leadership.Resign(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: leading
}
