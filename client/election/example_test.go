package election_test

import (
	"context"
	"fmt"
	"log"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/election"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// Start this program on several machines. One leads, and the others wait.
func ExampleCampaign() {
	config, stopCluster, _ := testcluster.Open(nil) // stands for your client.Config
	defer stopCluster()
	c, err := client.New(config)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx := context.Background()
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
