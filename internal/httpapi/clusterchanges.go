package httpapi

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/manager"
	"github.com/kvorum/kvorum/store"
)

// clusterHandlers change nodes and shards, and preview such changes.
type clusterHandlers struct {
	manager *manager.Manager
	bodies  jsonBodies
}

func (h clusterHandlers) create(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "cluster init"); err != nil {
		return err
	}
	reply, err := h.manager.Nodes.InitCluster(req.Context())
	return httpio.ReplyJSON(w, reply, err)
}

func (h clusterHandlers) changeSettings(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a change of settings"); err != nil {
		return err
	}
	var change wire.SettingsChange
	if err := h.bodies.read(w, req, &change); err != nil {
		return err
	}
	what, _ := json.Marshal(change) // cannot fail, because change was just decoded from JSON
	noteChange(req, string(what))
	reply, err := h.manager.Settings.Change(req.Context(), change)
	return httpio.ReplyJSON(w, reply, err)
}

func (h clusterHandlers) nodeOfPath(req *http.Request) (wire.Node, error) {
	name := mux.Vars(req)["node"]
	if decoded, err := url.PathUnescape(name); err == nil {
		name = decoded
	}
	return h.manager.Nodes.Find(name)
}

func (h clusterHandlers) drain(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a drain"); err != nil {
		return err
	}
	node, err := h.nodeOfPath(req)
	if err != nil {
		return err
	}
	var body wire.DrainRequest
	if err := h.bodies.read(w, req, &body); err != nil {
		return err
	}
	if body.Cancel {
		noteChange(req, "cancel")
	}
	reply, err := h.manager.Nodes.SetDraining(req.Context(), node, !body.Cancel)
	return httpio.ReplyJSON(w, reply, err)
}

func (h clusterHandlers) drainPlan(w http.ResponseWriter, req *http.Request) error {
	node, err := h.nodeOfPath(req)
	if err != nil {
		return err
	}
	steps, _, err := h.manager.Nodes.PlanDrain(req.Context(), node.Name)
	return httpio.ReplyJSON(w, steps, err)
}

func (h clusterHandlers) removeNode(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "the removal of a node"); err != nil {
		return err
	}
	node, err := h.nodeOfPath(req)
	if err != nil {
		return err
	}
	if err := h.manager.Nodes.Remove(req.Context(), node); err != nil {
		return err
	}
	return httpio.WriteJSON(w, node)
}

func (h clusterHandlers) shardOfPath(req *http.Request) (wire.Shard, error) {
	text := mux.Vars(req)["shard"]
	shard, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, wire.Invalid("shard %q is not a shard number, such as 0", text)
	}
	return wire.Shard(shard), h.manager.Shards.Check(wire.Shard(shard))
}

func (h clusterHandlers) transfer(w http.ResponseWriter, req *http.Request) error {
	if req.URL.Query().Has("to") {
		return wire.Invalid(`the node that is to lead goes into the body, not into the query: {"to":"n2"}`)
	}
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a transfer of leadership"); err != nil {
		return err
	}
	shard, err := h.shardOfPath(req)
	if err != nil {
		return err
	}
	var body wire.TransferRequest
	if err := h.bodies.read(w, req, &body); err != nil {
		return err
	}
	noteChange(req, body.To)
	reply, err := h.manager.Shards.TransferLeader(req.Context(), shard, body.To)
	return httpio.ReplyJSON(w, reply, err)
}

func (h clusterHandlers) split(w http.ResponseWriter, req *http.Request) error {
	query, err := httpio.ParseQuery(req.URL.RawQuery, "a split", "by", "slots")
	if err != nil {
		return err
	}
	by := wire.SplitBy(query.Get("by"))
	if query.Has("by") && by != wire.BySize && by != wire.ByLoad {
		return wire.Invalid("by %s is unknown: use size or load, or leave it out", kv.Quote(string(by)))
	}
	expected, err := store.ParseBucketSet(query.Get("slots"))
	if err != nil {
		return wire.Invalid("slots: %v", err)
	}
	shard, err := h.shardOfPath(req)
	if err != nil {
		return err
	}
	leaving, err := h.manager.Shards.PlanSplit(req.Context(), shard, by)
	if err != nil {
		return err
	}
	if query.Has("slots") && expected != leaving {
		return wire.Errorf(wire.CodeConflict,
			"a split of shard %d would now hand over other slots than you named: it may have been split meanwhile",
			shard)
	}
	reply, err := h.manager.Shards.StartSplit(req.Context(), shard, leaving)
	return httpio.ReplyJSON(w, reply, err)
}

// splitPreview tells the console which buckets a split would move to the new shard.
type splitPreview struct {
	Slots   store.BucketSet      `json:"slots"`
	Buckets [store.SlotCount]int `json:"buckets"` // by slot: the number of buckets that would move
}

func (h clusterHandlers) splitPlan(w http.ResponseWriter, req *http.Request) error {
	shard, err := h.shardOfPath(req)
	if err != nil {
		return err
	}
	leaving, err := h.manager.Shards.PlanSplit(req.Context(), shard, "")
	preview := splitPreview{Slots: leaving}
	for first, last := range leaving.Ranges {
		preview.Buckets[first.Slot()] += int(last-first) + 1
	}
	return httpio.ReplyJSON(w, preview, err)
}

func (h clusterHandlers) snapshot(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a snapshot"); err != nil {
		return err
	}
	shard, err := h.shardOfPath(req)
	if err != nil {
		return err
	}
	if err := h.bodies.read(w, req, &struct{}{}); err != nil {
		return err
	}
	reply, err := h.manager.Shards.Snapshot(req.Context(), shard)
	return httpio.ReplyJSON(w, reply, err)
}
