package trial

import (
	"context"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// target wraps a target so that everything that nemeses do to nodes and links is recorded for the
// trace viewer. The name of a fault is not enough for the viewer, because a nemesis of the family
// "mixture" does several things at different times.
func (r *Recorder) target(plain *nemesis.Target) *nemesis.Target {
	t := *plain
	t.Nodes = r.nodes(plain.Nodes)
	t.Replicas = func(ctx context.Context, shard int) ([]nemesis.Node, error) {
		nodes, err := plain.Replicas(ctx, shard)
		return r.nodes(nodes), err
	}
	t.Leader = func(ctx context.Context, shard int) (nemesis.Node, error) {
		n, err := plain.Leader(ctx, shard)
		if err != nil {
			return nil, err
		}
		return recordedNode{n, r}, nil
	}
	if plain.Network != nil {
		t.Network = recordedNetwork{plain.Network, r}
	}
	return &t
}

func (r *Recorder) nodes(plain []nemesis.Node) (list []nemesis.Node) {
	for _, n := range plain {
		list = append(list, recordedNode{n, r})
	}
	return list
}

type recordedNode struct {
	nemesis.Node
	rec *Recorder
}

// set records that the node has entered (holds) or left a state, unless err shows that the call
// which should have caused this failed. It returns err.
func (n recordedNode) set(state traceviewer.State, holds bool, err error) error {
	if err == nil {
		n.rec.viewer.Set(n.rec.Now(), traceviewer.Subject{State: state, Node: n.ID()}, holds)
	}
	return err
}

func (n recordedNode) down(how string, err error) error {
	if err == nil {
		n.rec.viewer.Down(n.rec.Now(), n.ID(), how)
	}
	return err
}

func (n recordedNode) Kill(ctx context.Context) (string, error) {
	proof, err := n.Node.Kill(ctx)
	return proof, n.down("is killed", err)
}

func (n recordedNode) Terminate(ctx context.Context) (string, error) {
	proof, err := n.Node.Terminate(ctx)
	return proof, n.down("stops as it was asked to", err)
}

func (n recordedNode) Start(ctx context.Context) error {
	return n.set(traceviewer.Down, false, n.Node.Start(ctx))
}

func (n recordedNode) Pause(ctx context.Context) (string, error) {
	proof, err := n.Node.Pause(ctx)
	return proof, n.set(traceviewer.Paused, true, err)
}

func (n recordedNode) Resume(ctx context.Context) error {
	return n.set(traceviewer.Paused, false, n.Node.Resume(ctx))
}

type recordedNetwork struct {
	nemesis.Network
	rec *Recorder
}

func (n recordedNetwork) Cut(ctx context.Context, links ...netns.Link) (nemesis.NetworkFault, error) {
	fault, err := n.Network.Cut(ctx, links...)
	cut := recordedCut{fault, n.rec, links}
	return cut, cut.set(true, err)
}

type recordedCut struct {
	nemesis.NetworkFault
	rec   *Recorder
	links []netns.Link
}

func (c recordedCut) Heal(ctx context.Context) error { return c.set(false, c.NetworkFault.Heal(ctx)) }

func (c recordedCut) set(holds bool, err error) error {
	if err != nil {
		return err
	}
	now := c.rec.Now()
	for _, l := range c.links {
		c.rec.viewer.Set(now, traceviewer.Subject{State: traceviewer.Cut, Node: l.From, Peer: l.To}, holds)
	}
	return nil
}
