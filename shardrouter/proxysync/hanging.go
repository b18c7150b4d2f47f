package proxysync

import (
	"context"
	"fmt"
	"time"
)

// hangTimeout is how long a node may take to answer before it is considered to hang. The node is
// asked only after it has lost a leadership, or has failed HAProxy's health checks.
const hangTimeout = 200 * time.Millisecond

// releaseIfHanging starts a check of a node. If the node is frozen or cut off, HAProxy is told to
// give up the requests that wait for the node and can be repeated safely. HAProxy cannot decide
// this itself, because it marks a node that hangs as down in the same way as a node that shuts
// down, which still answers its requests.
func (s *Sync) releaseIfHanging(ctx context.Context, name, server string) {
	s.checks.Go(func() {
		if server == "" || !s.dir.Hangs(ctx, name, hangTimeout) {
			return
		}
		var commands []string
		for _, backend := range backends() { // the next successful health check undoes this
			commands = append(commands, fmt.Sprintf("set server %s/%s health down", backend, server))
		}
		commands = append(commands, fmt.Sprintf("shutdown sessions server %s/%s", repeatableBackend, server))
		if err := s.change(ctx, commands); err != nil {
			s.note(ctx, err)
		}
	})
}

// noteHealth checks the nodes that HAProxy has marked as down since the last call. The caller must
// hold s.mu.
func (s *Sync) noteHealth(ctx context.Context, seen state) {
	isUp := map[string]bool{}
	for node, server := range s.serverOf {
		if isUp[node] = !seen.backends[repeatableBackend][server].down; s.wasUp[node] && !isUp[node] {
			s.releaseIfHanging(ctx, node, server)
		}
	}
	s.wasUp = isUp
}
