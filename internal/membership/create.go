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

// InitResult is the proposer's reply to a request to create the cluster. The proposer is the node
// at the first address of Config.Join.
type InitResult struct {
	ID      string `json:"id,omitempty"`      // the cluster's id; "" if no cluster exists
	Created bool   `json:"created"`           // whether this request created the cluster
	Refusal string `json:"refusal,omitempty"` // why no cluster was created
}

// initTimeout leaves time for the proposer's three rounds of messages and for its disk writes.
const initTimeout = 5 * callTimeout

var errNotAccepted = errors.New("not all nodes have accepted the cluster")

// Init creates a cluster if all nodes of Config.Join answer and none of them belongs to a cluster.
// If a cluster already exists, Init returns that cluster. It may be called on any node, repeatedly
// and concurrently.
//
// An error has the code wire.CodeNotReady if this call has not created a cluster and never will.
// Any other error has the code wire.CodeUnknownOutcome.
func (m *Member) Init(ctx context.Context) (wire.InitReply, error) {
	result, nodes := m.survey(ctx)
	if nodes != nil {
		ctx, cancel := context.WithTimeout(ctx, initTimeout)
		defer cancel()
		var err error
		if result, err = m.cfg.Network.Init(ctx, nodes[0].PeerAddress); err != nil {
			return wire.InitReply{}, wire.Errorf(wire.CodeUnknownOutcome,
				"node %s was asked to create the cluster: %v; it is safe to ask again", nodes[0].Name, err)
		}
	}
	if result.ID == "" {
		return wire.InitReply{}, wire.Errorf(wire.CodeNotReady, "no cluster was created: %s", result.Refusal)
	}
	return wire.InitReply{Cluster: m.cfg.Cluster, ID: result.ID, Created: result.Created}, nil
}

// initAsProposer is the part of Init that runs on the first node of Config.Join. The request may
// have been delayed, so the proposer checks the state of all nodes again itself.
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
		return InitResult{
			Refusal: nodes[0].PeerAddress + " does not lead to the same node everywhere: correct --join",
		}, nil
	}
	err := m.create(ctx, nodes)
	if errors.Is(err, errNotAccepted) {
		return InitResult{Refusal: err.Error()}, nil
	}
	plan, created := m.Plan()
	return InitResult{ID: plan.ID, Created: created}, err
}

// survey probes all nodes of Config.Join, and returns them if they may create a cluster now.
// Otherwise it returns no nodes, and the result holds either the id of the existing cluster or the
// reason for the refusal.
func (m *Member) survey(ctx context.Context) (InitResult, []Node) {
	if plan, created := m.Plan(); created {
		return InitResult{ID: plan.ID}, nil
	}
	if len(m.cfg.Join) == 0 {
		return InitResult{Refusal: "a node without --join creates its cluster automatically"}, nil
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

// create asks all nodes to accept a plan, and then marks the plan's cluster as created. It can be
// called again after an error, and reuses the same plan as long as the nodes are the same.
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
	m.cfg.Logger.Info("created a cluster",
		"cluster", m.cfg.Cluster, "id", plan.ID, "nodes", len(nodes), "shards", plan.ShardCount)
	// a node that misses this message finds out when it next probes
	_ = m.proposeToAll(ctx, Proposal{Plan: plan, Created: true})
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
