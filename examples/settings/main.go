// Command settings shows how a program follows its settings while it runs. Start 'kvorum dev',
// then:
//
//	go run ./examples/settings
//
// and in another terminal:
//
//	kvorum put settings:color blue
//	kvorum delete settings:color
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/examples/internal/connect"
)

const prefix = "settings:"

// follow calls apply with all settings, and again after each change, until ctx ends.
func follow(ctx context.Context, c *client.Client, apply func(settings map[string]string)) error {
	for {
		err := followOnce(ctx, c, apply)
		if !errors.Is(err, client.ErrWatchGap) { // after a gap the watch begins anew
			return err
		}
	}
}

func followOnce(ctx context.Context, c *client.Client, apply func(settings map[string]string)) error {
	settings, complete := map[string]string{}, false
	for event, err := range c.Watch(ctx, client.WatchOptions{Prefix: prefix}) {
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(event.Item.Key, prefix)
		switch event.Kind {
		case wire.EventPut:
			settings[name] = string(event.Item.Value)
		case wire.EventDeleted, wire.EventExpired:
			delete(settings, name)
		case wire.EventReady:
			complete = true
		case wire.EventStale: // the program keeps its last settings until the watch is ready again
			log.Println("the settings may be outdated:", event.Cause)
			complete = false
		}
		if complete {
			apply(settings)
		}
	}
	return nil
}

func main() { connect.Main(run) }

func run(ctx context.Context, c *client.Client, _ []string, out io.Writer) error {
	err := follow(ctx, c, func(settings map[string]string) { fmt.Fprintln(out, settings) })
	if ctx.Err() != nil {
		return nil
	}
	return err
}
