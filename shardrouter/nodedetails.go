package shardrouter

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/replica"
)

// pathDetails gives the nodeDetails of a node, on its peer port.
const pathDetails = "/v1/node/details"

// nodeDetails is what the console needs of a node besides its report.
type nodeDetails struct {
	Name  string              `json:"name"`
	Slots []replica.SlotUsage `json:"slots"`
	// FindingSeconds says for how long the node has seen each finding, by its ID.
	FindingSeconds map[string]float64 `json:"finding_seconds"`
}

func (r *Router) details() nodeDetails {
	details := nodeDetails{Name: r.cfg.Self.Node, FindingSeconds: r.ownFindings.Seconds()}
	for _, local := range r.locals() {
		details.Slots = append(details.Slots, local.SlotUsage()...)
	}
	return details
}

// detailsOfNodes asks all nodes at once. The details of a node that does not answer are empty.
func (r *Router) detailsOfNodes(ctx context.Context) []nodeDetails {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	nodes := r.routing().table.Nodes
	details := make([]nodeDetails, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() { _ = r.ask(ctx, r.nodeTarget(n), http.MethodGet, pathDetails, nil, &details[i]) })
	}
	asking.Wait()
	return details
}

// findingInterval is the time between two checks of a node's own state.
const findingInterval = 5 * time.Second

// keepTimingFindings notes since when something is wrong with this node, until ctx ends.
func (r *Router) keepTimingFindings(ctx context.Context) {
	for ; ctx.Err() == nil; sleep(ctx, findingInterval) {
		r.ownFindings.Note(r.ownFindingIDs(), time.Now())
	}
}

func (r *Router) ownFindingIDs() (ids []string) {
	self := r.cfg.Self.Node
	var data, quota uint64
	for _, local := range r.locals() {
		status := local.Status()
		data, quota = data+status.Bytes, status.Quota
		if !status.Ready {
			ids = append(ids, diagnosis.IDNotReady(self))
		}
		if status.Leader == "" {
			ids = append(ids, diagnosis.IDNoLeader(status.Shard))
		}
	}
	if diagnosis.IsAlmostFull(data, quota) {
		ids = append(ids, diagnosis.IDMemory(self))
	}
	if n, _ := r.routing().node(self); n.Draining {
		ids = append(ids, diagnosis.IDDrained(self))
	}
	return ids
}
