package main

import (
	"context"
	"fmt"
	"strconv"
	"sync"

	"github.com/kvorum/kvorum/sim/internal/shortage"
)

// runShortage runs one of the clients of package shortage. arguments are the words of the action
// after the name of the client.
func runShortage(ctx context.Context, c shortage.Cluster, name, arguments string, out *printer) error {
	reply := func(v any) { out.must(map[string]any{"action": name, "reply": v}) }
	switch name {
	case "observe":
		additionBytes, err := strconv.Atoi(arguments)
		if err != nil {
			return fmt.Errorf("action %q: %w", name, err)
		}
		return c.Observe(ctx, additionBytes, func(o shortage.Observation) { reply(o) })
	case "clean-up":
		return c.CleanUp(ctx)
	case "may-stop":
		return c.AwaitPermissionToStop(ctx, arguments)
	}
	load := shortage.Load{Cluster: c, Began: sync.OnceFunc(func() { reply(struct{}{}) })}
	if _, err := fmt.Sscanf(arguments, "%q %d %d", &load.Mode, &load.Bytes, &load.Count); err != nil {
		return fmt.Errorf("action %q: %w", name, err)
	}
	switch name {
	case "fill-up":
		return load.FillUp(ctx)
	case "large-writes":
		return load.WriteLarge(ctx)
	case "greedy":
		return load.BeGreedy(ctx)
	case "stalled-clients":
		return load.Stall(ctx)
	}
	return fmt.Errorf("no client %q", name)
}
