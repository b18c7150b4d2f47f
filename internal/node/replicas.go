package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/wire"
)

// replicaFolder is the data folder of the replica of a shard.
func (n *Node) replicaFolder(shard uint32) string {
	return filepath.Join(n.cfg.DataDir, fmt.Sprintf("%s%d", membership.ReplicaFolderPrefix, shard))
}

// shardOfFolder returns the shard that the name of a replica's folder stands for.
func shardOfFolder(name string) (shard uint32, ok bool) {
	number, ok := strings.CutPrefix(name, membership.ReplicaFolderPrefix)
	parsed, err := strconv.ParseUint(number, 10, 32)
	return uint32(parsed), ok && err == nil
}

// replicaConfig is the configuration of a replica, without what was settled when its cluster was
// created.
func (n *Node) replicaConfig(shard uint32, members []wire.Member) controller.Config {
	return controller.Config{
		Cluster: n.cfg.Cluster, Shard: shard, Node: n.cfg.Node, Members: members, DataDir: n.replicaFolder(shard),
		Disk: n.disk, MemoryQuota: n.cfg.MemoryQuota, MemoryElsewhere: func() uint64 { return n.memoryUsed(shard) },
		Replicas: func() int { return len(n.replicas.All()) },
		Turns:    &n.turns, Activity: &n.activity,
		Tuning: n.cfg.Tuning, Logger: n.cfg.Logger, Registerer: n.registry, Security: n.security, Dial: n.cfg.dial, MaxValueBytes: n.cfg.MaxValueBytes,
	}
}

func (n *Node) openReplica(config controller.Config) error {
	c, err := controller.Open(config, n.port)
	if err != nil {
		return err
	}
	cfg := n.cfg
	plan, _ := n.member.Plan()
	n.replicas.Add(replica.New(c, replica.Options{
		MaxValueBytes: cfg.MaxValueBytes, RequestTimeout: cfg.RequestTimeout, MaxRequests: cfg.MaxRequests, Budget: cfg.Budget,
		Registerer: prometheus.WrapRegistererWith(prometheus.Labels{"shard": fmt.Sprint(config.Shard)}, n.registry), Version: cfg.Version, APIAddress: n.asMember().APIAddress,
		Late: n.hasJoined.Load(), ClusterID: plan.ID,
	}))
	n.joined.Go(func() {
		select {
		case err := <-c.Fatal():
			n.fail(err)
		case <-c.Closed():
		}
	})
	return nil
}

// fail ends the node: Wait returns the first error.
func (n *Node) fail(err error) {
	select {
	case n.fatal <- err:
	default: // an earlier one has not been looked at yet
	}
}

// memoryUsed is what the replicas use of the memory quota, without that of one shard.
func (n *Node) memoryUsed(except uint32) (bytes uint64) {
	for _, r := range n.replicas.All() {
		if r.Controller().Shard() != except {
			bytes += r.Controller().MemoryUsed()
		}
	}
	return bytes
}

// handOver transfers the leaderships of this node to others, all at once.
func (n *Node) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var transfers sync.WaitGroup
	for _, r := range n.replicas.All() {
		c := r.Controller()
		if !c.Leading() || len(c.Members()) < 2 {
			continue
		}
		transfers.Go(func() {
			if err := c.TransferLeadership(ctx, ""); err != nil {
				n.cfg.Logger.Warn("leadership not handed over; the others will elect", "shard", c.Shard(), "error", err)
			}
		})
	}
	transfers.Wait()
}

// closeReplicas closes all replicas at once.
func (n *Node) closeReplicas(ctx context.Context) error {
	all := n.replicas.All()
	errs := make([]error, len(all))
	var closing sync.WaitGroup
	for i, r := range all {
		closing.Go(func() {
			errs[i] = r.Controller().Close(ctx)
			r.Close()
		})
	}
	closing.Wait()
	return errors.Join(errs...)
}
