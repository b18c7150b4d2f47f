package controller

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// how long LeadFirst tries: then raft's own timeouts decide
	leadFirstTime  = 10 * time.Second
	leadFirstPause = 10 * time.Millisecond // between two looks at who is up
)

// LeadFirst makes this replica call the first election of a new shard as soon as a majority of its
// members can vote, instead of after --heartbeat-timeout. It does nothing once the shard has had a
// leader. Only one member should do so, or votes are split and raft's timeouts decide. It returns
// when there is a leader, or when it gives up.
func (c *Controller) LeadFirst() {
	ctx, cancel := context.WithTimeout(c.ctx, leadFirstTime)
	defer cancel()
	for c.Leader() == "" && ctx.Err() == nil {
		g := c.group.Load()
		if g != nil && g.raft().CurrentTerm() > 1 {
			return // there was an election already
		}
		if g != nil && c.majorityIsUp(ctx) {
			c.callElection(ctx, g)
		}
		select {
		case <-time.After(leadFirstPause):
		case <-ctx.Done():
		}
	}
}

// majorityIsUp reports whether so many members can vote that this replica can be elected.
func (c *Controller) majorityIsUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	others := c.others()
	answers := make(chan bool, len(others))
	for _, p := range others {
		p.send(controlFrame{kind: controlStatus}, func(reply controlFrame, ok bool) { answers <- ok && reply.answer == controlYes })
	}
	missing := (len(others) + 1) / 2
	for range others {
		if missing == 0 {
			break
		}
		select {
		case up := <-answers:
			if up {
				missing--
			}
		case <-ctx.Done():
			return false
		}
	}
	return missing == 0
}

// callElection gives raft the message by which a leader tells a follower to take over. It waits
// until somebody leads, or for a short time.
func (c *Controller) callElection(ctx context.Context, g *group) {
	r := g.raft()
	if r == nil || r.State() != raft.Follower {
		return
	}
	self := []byte(c.cfg.ID)
	message := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}}
	select {
	case g.transport.inbound <- raft.RPC{Command: message, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-g.stop:
		return
	case <-ctx.Done():
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Tuning.ElectionTimeout)
	defer cancel()
	_, _ = c.waitFor(ctx, func() bool { return c.Leader() != "" })
}
