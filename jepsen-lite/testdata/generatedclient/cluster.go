package main

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"generatedclient/kvorum"
)

// operations writes with an Idempotency-Key, repeats the write, misuses the key, and asks for the
// outcome.
func (d *driver) operations() {
	once := kvorum.PutKeyParams{IdempotencyKey: to("generated-once")}
	etag := d.put("once:a", "v", once, want{status: 201})
	r, err := d.c.PutKeyWithBodyWithResponse(d.ctx, "once:a", &once, octets, strings.NewReader("v"))
	d.got("putKey", r, err, want{status: 201, check: func() error {
		if r.Headers201.KvorumReplayed == nil {
			return errors.New("the repeat is not marked as one")
		}
		return equal("the repeat's ETag", r.Headers201.ETag, etag)
	}})
	d.put("once:a", "other", once, want{status: 422, code: kvorum.ProblemCodeIdempotencyKeyReused})
	d.delete("once:a", kvorum.DeleteKeyParams{IdempotencyKey: once.IdempotencyKey}, want{
		status: 422,
		code:   kvorum.ProblemCodeIdempotencyKeyReused,
	})
	o, err := d.c.GetOperationWithResponse(d.ctx, "generated-once", &kvorum.GetOperationParams{})
	d.got("getOperation", o, err, want{status: 200, check: func() error {
		have := fmt.Sprint(o.JSON200.IdempotencyKey, o.JSON200.Outcome, o.JSON200.Status, o.JSON200.Revision,
			o.JSON200.Shard, o.JSON200.Slot)
		return errors.Join(strict(o.Body, new(kvorum.Operation)), equal("the operation", have,
			fmt.Sprint("generated-once", kvorum.OutcomeApplied, 201, revision(etag), 1, int('a'))))
	}})
	h, err := d.c.HeadOperationWithResponse(d.ctx, "generated-once")
	d.got("headOperation", h, err, want{status: 200})
	d.put("once:b", "v", once, want{status: 201})
	o, err = d.c.GetOperationWithResponse(d.ctx, "generated-once", &kvorum.GetOperationParams{})
	d.got("getOperation", o, err, want{status: 409, code: kvorum.ProblemCodeConflict})
	o, err = d.c.GetOperationWithResponse(d.ctx, "generated-once", &kvorum.GetOperationParams{Slot: to(int('b'))})
	d.got("getOperation", o, err, want{status: 200})
	o, err = d.c.GetOperationWithResponse(d.ctx, "generated-once", &kvorum.GetOperationParams{Slot: to(999)})
	d.got("getOperation", o, err, want{status: 400, code: kvorum.ProblemCodeInvalidRequest})
	o, err = d.c.GetOperationWithResponse(d.ctx, "never-used", &kvorum.GetOperationParams{})
	d.got("getOperation", o, err, want{
		status:  404,
		code:    kvorum.ProblemCodeNoSuchOperation,
		outcome: kvorum.OutcomeUnknown,
	})
	h, err = d.c.HeadOperationWithResponse(d.ctx, "never-used")
	d.got("headOperation", h, err, want{status: 404, outcome: kvorum.OutcomeUnknown})
}

// cluster reads the slot table and the state of all replicas, transfers a leadership, and takes a
// snapshot.
func (d *driver) cluster() {
	t, err := d.c.GetTableWithResponse(d.ctx, &kvorum.GetTableParams{})
	d.got("getTable", t, err, want{status: 200, check: func() error {
		return errors.Join(strict(t.Body, new(kvorum.Table)), equal("the table", []int{
			t.JSON200.ShardCount, len(t.JSON200.Slots), len(t.JSON200.Shards),
		}, []int{3, 256, 3}))
	}})
	var leader, other string
	s, err := d.c.GetClusterWithResponse(d.ctx, &kvorum.GetClusterParams{})
	d.got("getCluster", s, err, want{status: 200, check: func() error {
		for _, shard := range s.JSON200.Shards {
			for _, r := range shard.Replicas {
				if r.Status == nil || r.Status.Node != r.Id {
					return fmt.Errorf("replica %s says nothing of itself", r.Id)
				}
				if shard.Shard == 1 && r.Status.Role == kvorum.NodeStatusRoleFollower {
					other = r.Id
				}
			}
			if shard.Shard == 1 && shard.Leader != nil {
				leader = *shard.Leader
			}
		}
		if leader == "" || other == "" {
			return errors.New("shard 1 has no leader or no follower")
		}
		return strict(s.Body, new(kvorum.ClusterStatus))
	}})
	hand := func(shard int, to *string, w want) {
		r, err := d.c.TransferLeaderWithResponse(d.ctx, shard, &kvorum.TransferLeaderParams{},
			kvorum.TransferRequest{To: to})
		if w.status == 200 {
			w.check = func() error {
				return errors.Join(strict(r.Body, new(kvorum.TransferReply)),
					equal("who leads", *r.JSON200, kvorum.TransferReply{Shard: shard, From: leader, Leader: *to}))
			}
		}
		d.got("transferLeader", r, err, w)
	}
	hand(1, &other, want{status: 200})
	hand(7, nil, want{status: 404, code: kvorum.ProblemCodeNoSuchShard})
	hand(1, to("nobody"), want{status: 409, code: kvorum.ProblemCodeConflict})
	r, err := d.c.TransferLeaderWithBodyWithResponse(d.ctx, 1, &kvorum.TransferLeaderParams{}, "application/json",
		strings.NewReader(`{"to":`))
	d.got("transferLeader", r, err, want{status: 400, code: kvorum.ProblemCodeInvalidRequest})
	n, err := d.c.TakeSnapshotWithResponse(d.ctx, 1, &kvorum.TakeSnapshotParams{})
	d.got("takeSnapshot", n, err, want{status: 200, check: func() error {
		return errors.Join(strict(n.Body, new(kvorum.SnapshotReply)),
			equal("the number of snapshots", len(n.JSON200.Replicas), 3))
	}})
	n, err = d.c.TakeSnapshotWithResponse(d.ctx, 7, &kvorum.TakeSnapshotParams{})
	d.got("takeSnapshot", n, err, want{status: 404, code: kvorum.ProblemCodeNoSuchShard})
	hc, err := d.c.HeadClusterWithResponse(d.ctx)
	d.got("headCluster", hc, err, want{status: 200})
	ht, err := d.c.HeadTableWithResponse(d.ctx)
	d.got("headTable", ht, err, want{status: 200})
}

// settings changes one setting, and asks for changes that are refused.
func (d *driver) settings() {
	r, err := d.c.ChangeSettingsWithResponse(d.ctx, &kvorum.ChangeSettingsParams{},
		kvorum.Settings{AutoSplit: to(false)})
	d.got("changeSettings", r, err, want{status: 200, check: func() error {
		return errors.Join(strict(r.Body, new(kvorum.Settings)), equal("auto_split", r.JSON200.AutoSplit, to(false)))
	}})
	for zone, w := range map[string]want{
		"nowhere":                    {status: 409, code: kvorum.ProblemCodeConflict},
		strings.Repeat("z", 128<<10): {status: 413, code: kvorum.ProblemCodeValueTooLarge},
	} {
		r, err := d.c.ChangeSettingsWithResponse(d.ctx, &kvorum.ChangeSettingsParams{},
			kvorum.Settings{LeaderZone: &zone})
		d.got("changeSettings", r, err, w)
	}
}

// health reads the health, the API description and the metrics. The node may be the leader of shard
// 0 or not: both replies are described.
func (d *driver) health() {
	named := func(body []byte, status kvorum.HealthStatus) func() error {
		return func() error {
			var h kvorum.Health
			return errors.Join(strict(body, &h), equal("the status", h.Status, status))
		}
	}
	live, err := d.c.LiveWithResponse(d.ctx)
	d.got("live", live, err, want{status: 200, check: named(live.GetBody(), kvorum.HealthStatusLive)})
	ready, err := d.c.ReadyWithResponse(d.ctx)
	d.got("ready", ready, err, want{status: 200, check: named(ready.GetBody(), kvorum.HealthStatusReady)})
	replicated, err := d.c.ReplicatedWithResponse(d.ctx)
	d.got("replicated", replicated, err, want{
		status: 200,
		check:  named(replicated.GetBody(), kvorum.HealthStatusReplicated),
	})
	leads, err := d.c.LeaderWithResponse(d.ctx, &kvorum.LeaderParams{})
	w := want{status: 200, check: named(leads.GetBody(), kvorum.HealthStatusLeader)}
	if err == nil && leads.StatusCode() != 200 {
		w = want{status: 503, code: kvorum.ProblemCodeNotReady}
	}
	d.got("leader", leads, err, w)
	hl, err := d.c.HeadLiveWithResponse(d.ctx)
	d.got("headLive", hl, err, want{status: 200})
	hr, err := d.c.HeadReadyWithResponse(d.ctx)
	d.got("headReady", hr, err, want{status: 200})
	hp, err := d.c.HeadReplicatedWithResponse(d.ctx)
	d.got("headReplicated", hp, err, want{status: 200})
	hw, err := d.c.HeadLeaderWithResponse(d.ctx, &kvorum.HeadLeaderParams{})
	d.got("headLeader", hw, err, want{status: w.status})
	o, err := d.c.OpenapiWithResponse(d.ctx)
	d.got("openapi", o, err, want{
		status: 200,
		check:  func() error { return equal("its beginning", bytes.HasPrefix(o.Body, []byte("openapi: 3.")), true) },
	})
	ho, err := d.c.HeadOpenapiWithResponse(d.ctx)
	d.got("headOpenapi", ho, err, want{status: 200})
	m, err := d.c.MetricsWithResponse(d.ctx)
	d.got("metrics", m, err, want{
		status: 200,
		check:  func() error { return equal("a metric", bytes.Contains(m.Body, []byte("\nkvorum_")), true) },
	})
	hm, err := d.c.HeadMetricsWithResponse(d.ctx)
	d.got("headMetrics", hm, err, want{status: 200})
}

// ofUnreachableShards returns the code of a reply that needs all shards, while most nodes are
// unreachable: a shard has no leader, or all its replicas are at unreachable nodes.
func ofUnreachableShards(r reply) kvorum.ProblemCode {
	if bytes.Contains(r.GetBody(), []byte(kvorum.ProblemCodeShardUnreachable)) {
		return kvorum.ProblemCodeShardUnreachable
	}
	return kvorum.ProblemCodeNoLeader
}

// noQuorum uses shard 1, whose leader has just lost its followers. The outcome of the first write
// is unknown. Later writes are refused, because the leader has stepped down.
func (d *driver) noQuorum() {
	first, err := d.c.PutKeyWithBodyWithResponse(d.ctx, "lost:a", &kvorum.PutKeyParams{}, octets,
		strings.NewReader("v"))
	w := want{status: 504, code: kvorum.ProblemCodeOutcomeUnknown, outcome: kvorum.OutcomeUnknown}
	if err == nil && first.StatusCode() == 503 { // too late: the test tries again
		w = want{status: 503, code: kvorum.ProblemCodeNoLeader}
	}
	d.got("putKey", first, err, w)
	d.put("lost:a", "w", kvorum.PutKeyParams{}, want{status: 503, code: kvorum.ProblemCodeNoLeader})
	r, err := d.c.GetKeyWithResponse(d.ctx, "lost:a", &kvorum.GetKeyParams{})
	d.got("getKey", r, err, want{status: 503, code: kvorum.ProblemCodeNoLeader})
	l, err := d.c.ListKeysWithResponse(d.ctx, &kvorum.ListKeysParams{})
	d.got("listKeys", l, err, want{status: 503, code: ofUnreachableShards(l)})
	o, err := d.c.GetOperationWithResponse(d.ctx, "never-used", &kvorum.GetOperationParams{})
	d.got("getOperation", o, err, want{status: 503, code: ofUnreachableShards(o)})
}
