package shardrouter

import (
	"net/http"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

// serveInit creates the cluster unless there is one. A standalone router cannot create one.
func (r *Router) serveInit(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "cluster init"); err != nil {
		return err
	}
	if r.cfg.Init == nil {
		table := r.routing().table
		if table.Version == 0 {
			return wire.Errorf(wire.CodeNotReady, "a router cannot create a cluster: send this to a node")
		}
		return httpio.WriteJSON(w, wire.InitReply{Cluster: table.Cluster, ID: table.ID})
	}
	reply, err := r.cfg.Init(req.Context())
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, reply)
}
