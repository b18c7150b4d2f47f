package shardrouter

import (
	"net/http"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// pathReport gives the wire.NodeReport of a node.
const pathReport = "/v1/node/report"

// PeerHandler is the API for other nodes. A request with the header Kvorum-Shard is for the node's
// replica of that shard. Others are for the node itself: it passes on the slot table that it uses,
// and says which replicas it has, so that any node can be a seed.
func (r *Router) PeerHandler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch {
		case req.Method == http.MethodGet && req.URL.Path == pathPeerPlan:
			_ = httpio.WriteJSON(w, r.plan(req.Context()))
		case req.Method == http.MethodGet && req.URL.Path == pathDetails:
			_ = httpio.WriteJSON(w, r.details())
		default:
			httpio.Fail(w, wire.Errorf(wire.CodeNoSuchPath, "nodes have no path %s without the header %s", kv.Quote(req.URL.Path), wire.HeaderShard))
		}
	})
}

// report is what this node says of itself to the others.
func (r *Router) report() wire.NodeReport {
	report := wire.NodeReport{TableVersion: r.routing().table.Version, Name: r.cfg.Self.Node, Disk: r.cfg.Self.Disk, Version: r.cfg.Version, Started: r.started, Has: map[uint32]string{}, Joined: r.cfg.Waiting == nil || r.cfg.Waiting() == ""}
	if self := r.self.Load(); self != nil {
		report.PeerAddress, report.APIAddress = self.PeerAddress, self.APIAddress
		report.LacksJoin = len(r.cfg.Seeds) == 0 || len(r.cfg.Seeds) == 1 && r.cfg.Seeds[0] == self.PeerAddress
	}
	report.NotReady = r.cfg.NotReady()
	if r.cfg.Has != nil {
		report.Has = r.cfg.Has()
	}
	if r.cfg.Storage != nil {
		report.Quota, report.DiskState = r.cfg.Storage()
	}
	if r.cfg.StaleJoin != nil {
		report.StaleJoin = r.cfg.StaleJoin()
	}
	for _, local := range r.locals() {
		report.Replicas = append(report.Replicas, local.Status())
	}
	return report
}
