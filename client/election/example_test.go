package election_test

import (
	"context"
	"log"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/election"
)

// Start this program on several machines. One leads, and the others wait.
func ExampleCampaign() {
	c, err := client.New(client.Config{Endpoints: []string{"http://127.0.0.1:8080"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx := context.Background()
	for {
		leadership, err := election.Campaign(ctx, c, "scheduler", "10.0.0.7:9000", 0)
		if err != nil {
			log.Fatal(err)
		}
		log.Print("leading, with token ", leadership.Token())
		<-leadership.Lost()
		log.Print("no longer leading")
	}
}
