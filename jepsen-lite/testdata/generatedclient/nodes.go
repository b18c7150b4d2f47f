package main

import (
	"net/http"
	"time"

	"generatedclient/kvorum"
)

// nodes splits a shard, and drains and removes the node n4 of a cluster of four.
func (d *driver) nodes() {
	split := func(shard int, w want) {
		r, err := d.c.SplitShardWithResponse(d.ctx, shard, &kvorum.SplitShardParams{})
		d.got("splitShard", r, err, w)
	}
	split(77, want{status: 404, code: kvorum.ProblemCodeNoSuchShard})
	split(0, want{status: 200})

	drain := func(node string, cancel bool, w want) {
		r, err := d.c.DrainNodeWithResponse(d.ctx, node, &kvorum.DrainNodeParams{},
			kvorum.DrainRequest{Cancel: &cancel})
		d.got("drainNode", r, err, w)
	}
	remove := func(node string, w want) {
		r, err := d.c.RemoveNodeWithResponse(d.ctx, node, &kvorum.RemoveNodeParams{})
		d.got("removeNode", r, err, w)
	}
	remove("nobody", want{status: 404, code: kvorum.ProblemCodeNotFound})
	remove("n4", want{status: 409, code: kvorum.ProblemCodeConflict})
	drain("nobody", false, want{status: 404, code: kvorum.ProblemCodeNotFound})
	drain("n4", false, want{status: 200})
	drain("n2", false, want{status: 409, code: kvorum.ProblemCodeConflict}) // three replicas need three nodes
	drain("n4", true, want{status: 200})
	drain("n4", false, want{status: 200})
	p, err := d.c.GetPlanWithResponse(d.ctx, &kvorum.GetPlanParams{})
	d.got("getPlan", p, err, want{status: 200, check: func() error {
		return strict(p.Body, new(kvorum.PlacementPlan))
	}})
	f, err := d.c.GetFindingsWithResponse(d.ctx, &kvorum.GetFindingsParams{})
	d.got("getFindings", f, err, want{status: 200, check: func() error {
		return strict(f.Body, new(kvorum.Findings))
	}})
	for d.ctx.Err() == nil { // its replicas move by themselves
		r, err := d.c.RemoveNodeWithResponse(d.ctx, "n4", &kvorum.RemoveNodeParams{})
		if err == nil && (r.StatusCode() == http.StatusConflict || r.StatusCode() == http.StatusServiceUnavailable) {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		d.got("removeNode", r, err, want{status: 200})
		return
	}
	d.got("removeNode", nil, d.ctx.Err(), want{status: 200})
}
