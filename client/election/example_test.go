package election_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/election"
)

// Start this program on several machines. One leads, and the others wait.
func ExampleCampaign() {
	ctx := context.Background()
	c, err := client.New(client.Config{Endpoints: []string{os.Getenv("KVORUM_ENDPOINT")}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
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
