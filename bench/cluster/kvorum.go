package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/bench/driver"
	"github.com/kvorum/kvorum/client/wire"
)

// Kvorum returns the System for a kvorum cluster. flags are passed to kvorum serve.
func Kvorum(program string, flags []string) System {
	return func(_ context.Context, c *Cluster) error {
		listen, err := c.placePeers()
		if err != nil {
			return err
		}
		for i, address := range c.freeAddresses(len(listen)) {
			name := fmt.Sprint("n", i)
			n := c.add(address, append([]string{
				program, "serve", "--name", name, "--data", filepath.Join(c.directory, name),
				"--listen", address, "--peer-listen", listen[i], "--advertise-peer", c.peers[i],
				"--join", strings.Join(c.peers, ","),
			}, flags...)...)
			n.profiler = c.freeAddresses(1)[0]
			n.Env = []string{"BENCH_PROFILER=" + n.profiler}
			if c.layout.CPUPercent > 0 {
				n.Env = append(n.Env, "GOMAXPROCS=1") // as on a small machine
			}
			admin, err := driver.NewKvorumClient(c.AnyOf(n))
			if err != nil {
				return err
			}
			c.admins = append(c.admins, admin)
		}
		c.Direct, c.Library = driver.HTTP, driver.KvorumLibrary
		c.ready, c.leaders = c.kvorumReady, c.kvorumLeaders
		return nil
	}
}

// kvorumReady creates the cluster if there is none, and returns nil if all nodes are ready.
func (c *Cluster) kvorumReady(ctx context.Context) error {
	err := c.healthCheck("/v1/health/ready")(ctx)
	if err != nil {
		_, initErr := c.fetch(ctx, http.MethodPost, c.access.URL(c.Nodes[0].Address)+"/v1/cluster/init", "")
		return errors.Join(err, initErr)
	}
	return nil
}

// KeepShards turns kvorum's automatic splits off, so that all rounds measure the same cluster. For
// other systems it does nothing.
func (c *Cluster) KeepShards(ctx context.Context) error {
	if len(c.admins) == 0 {
		return nil
	}
	_, err := c.admins[0].ChangeSettings(ctx, wire.SettingsChange{AutoSplit: new(false)})
	return err
}

// kvorumLeaders returns the address of the leader of each slot. It returns an error until each
// shard has all its voters, and leaders and replicas are spread evenly over the nodes, because
// until then the cluster is still rebalancing.
func (c *Cluster) kvorumLeaders(ctx context.Context) (bySlot []string, err error) {
	status, err := c.admins[0].ClusterStatus(ctx)
	if err != nil {
		return nil, err
	}
	byShard, leads, holds := map[wire.Shard]string{}, map[string]int{}, map[string]int{}
	voters := c.layout.Voters
	share := func(each int) int { return (each*len(status.Shards) + len(c.Nodes) - 1) / len(c.Nodes) }
	for _, shard := range status.Shards {
		i := slices.IndexFunc(shard.Replicas, func(r wire.ReplicaStatus) bool {
			return r.Status != nil && r.Status.Role == "leader" && len(r.Status.Configuration.Voters) == voters
		})
		if i < 0 || leads[shard.Replicas[i].APIAddress] == share(1) {
			return nil, fmt.Errorf("shard %d has no leader with %d voters, or its node leads too many",
				shard.Shard, voters)
		}
		address := shard.Replicas[i].APIAddress
		byShard[shard.Shard] = address
		leads[address]++
		for _, r := range shard.Replicas {
			if holds[r.APIAddress]++; holds[r.APIAddress] > share(voters) {
				return nil, fmt.Errorf("the node at %s has too many replicas", r.APIAddress)
			}
		}
	}
	for _, shard := range status.Table.Slots {
		bySlot = append(bySlot, byShard[shard])
	}
	return bySlot, nil
}

// Snapshot returns when all replicas of kvorum have written a snapshot, one shard after another.
func (c *Cluster) Snapshot(ctx context.Context) error {
	status, err := c.admins[0].ClusterStatus(ctx)
	if err != nil {
		return err
	}
	for _, shard := range status.Shards {
		reply, err := c.admins[0].Snapshot(ctx, shard.Shard)
		if err != nil {
			return err
		}
		if len(reply.Errors) > 0 {
			return fmt.Errorf("snapshot: %v", reply.Errors)
		}
	}
	return nil
}

// AwaitCatchUp waits until all replicas of kvorum's shard 0 have applied everything that was
// committed at the previous poll, about 25 ms earlier. It waits up to 2 minutes.
func (c *Cluster) AwaitCatchUp(ctx context.Context) error {
	if err := c.await(ctx, c.ready); err != nil {
		return err
	}
	var committed uint64
	return c.await(ctx, func(ctx context.Context) error {
		status, err := c.admins[0].ClusterStatus(ctx)
		if err != nil {
			return err
		}
		goal, current := committed, 0
		for _, r := range status.Shards[0].Replicas {
			if r.Status == nil {
				continue
			}
			committed = max(committed, r.Status.CommitIndex)
			if goal > 0 && r.Status.AppliedIndex >= goal {
				current++
			}
		}
		if current < c.layout.Voters {
			return errors.New("a replica is behind")
		}
		return nil
	})
}

// Profile saves two profiles of each kvorum node: a CPU profile taken while the function during
// runs, and a heap profile taken afterwards. The file names begin with prefix.
func (c *Cluster) Profile(ctx context.Context, prefix string, during func() error) error {
	leaders, err := c.Leaders(ctx)
	if err != nil {
		return err
	}
	for _, n := range c.Nodes {
		if _, err := c.fetch(ctx, http.MethodPost, "http://"+n.profiler+"/start", ""); err != nil {
			return fmt.Errorf("only a kvorum that bench --profile has built gives profiles: %w", err)
		}
	}
	if err := during(); err != nil {
		return err
	}
	for _, kind := range []string{"cpu", "heap"} {
		for i, n := range c.Nodes {
			profile, err := c.fetch(ctx, http.MethodPost, "http://"+n.profiler+"/"+kind, "")
			if err != nil {
				return err
			}
			role := "follower"
			if slices.Contains(leaders.Addresses, n.Address) {
				role = "leader"
			}
			if err := os.WriteFile(fmt.Sprintf("%s-%s-n%d.%s.prof", prefix, role, i, kind), profile,
				0o644); err != nil {
				return err
			}
		}
	}
	return nil
}
