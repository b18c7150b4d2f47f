package manager

import (
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// SettingsAdmin changes the settings of the cluster. They are in the slot table, where the balancer
// reads them in each pass.
type SettingsAdmin struct {
	dir     Directory
	shards  Shards
	timeout time.Duration
}

// Change applies a change and returns the new settings. It does not wait for replicas and leaders
// to move. It fails with CodeInvalidRequest for an invalid value, and with CodeConflict if the
// leader zone has no voting node.
func (a *SettingsAdmin) Change(ctx context.Context, change wire.SettingsChange) (now wire.Settings, err error) {
	if change == (wire.SettingsChange{}) {
		return now, wire.Invalid(`name a setting to change, as in {"replicas":5}`)
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	if zone := change.LeaderZone; zone != nil && *zone != "" && !a.hasZone(ctx, *zone) {
		return now, wire.Errorf(wire.CodeConflict,
			"no node that can lead is in zone %s: 'kvorum cluster status' shows the zones", kv.Quote(*zone))
	}
	err = a.shards.Write(ctx, 0, func(ctx context.Context, to kv.Target) (err error) {
		now, err = to.Admin.ChangeSettings(ctx, change)
		return err
	})
	if err == nil { // wait for the local table, because the caller may ask this node for the plan next
		a.dir.Await(ctx, func(t *kv.Routing) bool { return t.Table.Settings == now })
	}
	return now, kv.FinalError(err)
}

func (a *SettingsAdmin) hasZone(ctx context.Context, zone string) bool {
	return a.dir.Await(ctx, func(t *kv.Routing) bool {
		return slices.ContainsFunc(t.Table.Nodes, func(n wire.Node) bool { return n.Zone == zone && !n.NonVoting })
	})
}
