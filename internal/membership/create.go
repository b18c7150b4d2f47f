package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// InitResult is what the proposer says to a request for a cluster.
type InitResult struct {
	ID      string `json:"id,omitempty"`      // of the cluster; "" if there is none
	Created bool   `json:"created"`           // by this request
	Refusal string `json:"refusal,omitempty"` // why there is none
}

// initTimeout allows for the proposer's three rounds of messages, and for its disk.
const initTimeout = 5 * callTimeout

var errNotAccepted = errors.New("not all nodes have accepted the cluster")

// Init creates a cluster if all nodes of Config.Join answer and none belongs to one. If there is a
// cluster already, it returns that. It may be called at any node, again, and concurrently.
//
// An error has wire.CodeNotReady if this call has created nothing and never will. Otherwise it has
// wire.CodeUnknownOutcome.
func (m *Member) Init(ctx context.Context) (wire.InitReply, error) {
	result, nodes := m.survey(ctx)
	if nodes != nil {
		ctx, cancel := context.WithTimeout(ctx, initTimeout)
		defer cancel()
		var err error
		if result, err = m.cfg.Network.Init(ctx, nodes[0].PeerAddress); err != nil {
			return wire.InitReply{}, wire.Errorf(wire.CodeUnknownOutcome, "node %s was asked to create the cluster: %v; it is safe to ask again", nodes[0].Name, err)
		}
	}
	if result.ID == "" {
		return wire.InitReply{}, wire.Errorf(wire.CodeNotReady, "no cluster was created: %s", result.Refusal)
	}
	return wire.InitReply{Cluster: m.cfg.Cluster, ID: result.ID, Created: result.Created}, nil
}

// initAsProposer is the part of Init at the first node of Config.Join. The request may be old, so
// the node asks all others itself.
func (m *Member) initAsProposer(ctx context.Context) (InitResult, error) {
	select {
	case m.proposing <- struct{}{}:
		defer func() { <-m.proposing }()
	case <-ctx.Done():
		return InitResult{}, ctx.Err()
	}
	result, nodes := m.survey(ctx)
	if nodes == nil {
		return result, nil
	}
	if nodes[0].Disk != m.Disk() {
		return InitResult{Refusal: nodes[0].PeerAddress + " does not lead to the same node everywhere: correct --join"}, nil
	}
	err := m.create(ctx, nodes)
	if errors.Is(err, errNotAccepted) {
		return InitResult{Refusal: err.Error()}, nil
	}
	plan, created := m.Plan()
	return InitResult{ID: plan.ID, Created: created}, err
}

// survey returns the nodes that may create a cluster now. If there are none, the result says why.
func (m *Member) survey(ctx context.Context) (InitResult, []Node) {
	if plan, created := m.Plan(); created {
		return InitResult{ID: plan.ID}, nil
	}
	if len(m.cfg.Join) == 0 {
		return InitResult{Refusal: "a node without --join creates its cluster by itself"}, nil
	}
	next := decide(m.record(), m.probeAll(ctx))
	if next.adopt != nil {
		return InitResult{ID: next.adopt.ID}, nil
	}
	if missed := m.missedBy(""); missed != "" {
		return InitResult{Refusal: missed}, nil
	}
	return InitResult{Refusal: next.wait}, next.founders
}

// create has all nodes accept a plan, and then creates its cluster. After an error it can be called
// again: it goes on with the same plan while the nodes are the same.
func (m *Member) create(ctx context.Context, nodes []Node) error {
	plan := newPlan(raftstore.NewID(), m.cfg.Settings, nodes)
	if r := m.record(); r.Plan != nil && slices.Equal(r.Plan.Nodes, nodes) {
		plan = *r.Plan
	}
	if err := m.Accept(Proposal{Plan: plan}); err != nil {
		return err
	}
	if err := m.proposeToAll(ctx, Proposal{Plan: plan}); err != nil {
		return fmt.Errorf("%w: %w", errNotAccepted, err)
	}
	if err := m.Accept(Proposal{Plan: plan, Created: true}); err != nil {
		return err
	}
	m.cfg.Logger.Info("created a cluster", "cluster", m.cfg.Cluster, "id", plan.ID, "nodes", len(nodes), "shards", plan.ShardCount)
	_ = m.proposeToAll(ctx, Proposal{Plan: plan, Created: true}) // those that miss it ask
	return nil
}

// proposeToAll sends a proposal to all other nodes, and returns the errors of those that did not
// accept.
func (m *Member) proposeToAll(ctx context.Context, proposal Proposal) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	others := proposal.Plan.Nodes[1:] // the first one is this node
	errs := make([]error, len(others))
	var telling sync.WaitGroup
	for i, n := range others {
		telling.Go(func() {
			if err := m.cfg.Network.Propose(ctx, n.PeerAddress, proposal); err != nil {
				errs[i] = fmt.Errorf("node %s: %w", n.Name, err)
			}
		})
	}
	telling.Wait()
	return errors.Join(errs...)
}
