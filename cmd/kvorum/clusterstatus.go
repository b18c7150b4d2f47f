package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kvorum/kvorum/wire"
)

type statusCmd struct {
	JSON       bool `name:"json" help:"Print all there is, as JSON."`
	connection `embed:""`
}

// Run prints the state of the cluster as one node sees it. It fails if a shard has no leader or a
// node is not ready.
func (c *statusCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	status, err := kv.ClusterStatus(p.ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		encoder := json.NewEncoder(p.stdout)
		encoder.SetIndent("", "  ")
		return encoder.Encode(status)
	}
	plan, err := kv.Plan(p.ctx)
	if err != nil {
		return err
	}
	return errors.Join(printStatus(p.stdout, status, plan), c.checkEndpoints(p, status.Table))
}

// checkEndpoints returns an error if an endpoint belongs to another cluster: a node that was
// started without --join has one of its own, and clients would use one or the other.
func (c *statusCmd) checkEndpoints(p *program, known wire.Table) error {
	urls := c.urls()
	if len(urls) < 2 {
		return nil
	}
	var errs []error
	for _, url := range urls {
		one := c.connection
		one.Endpoint, one.Timeout = []string{url}, min(c.Timeout, time.Second)
		kv, err := one.open(nil)
		if err != nil {
			return err
		}
		table, err := kv.Table(p.ctx)
		if err == nil && table.ID != known.ID {
			errs = append(errs, fmt.Errorf("%s belongs to another cluster named %s: name only nodes of one; a node joins a cluster with an empty --data and --join", withoutUser(url), table.Cluster))
		}
		kv.Close()
	}
	return errors.Join(errs...)
}

// printStatus prints the nodes, the shards, and then what is wrong and what to do about it. It
// returns an error if something is wrong.
func printStatus(w io.Writer, status wire.ClusterStatus, plan wire.PlacementPlan) error {
	nodes := nodesOf(status)
	fmt.Fprintf(w, "cluster %s: %s, %s, slot function %s\n\n", status.Table.Cluster, counted(len(nodes), "node"), counted(len(status.Shards), "shard"), status.Table.SlotFunction)
	out := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	fmt.Fprintln(out, "NODE\tREADY\tREPLICAS\tLEADS\tKEYS\tMEMORY\tDISK\tVERSION\tAPI")
	for _, n := range nodes {
		n.print(out)
	}
	if err := out.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out, "\nSHARD\tLEADER\tREPLICAS\tUP\tLAG\tKEYS\tSLOTS")
	for _, shard := range status.Shards {
		printShard(out, shard, len(status.Table.Slots))
	}
	if err := out.Flush(); err != nil {
		return err
	}
	wrong := slices.Concat(problemsOfNodes(nodes), problemsOfShards(status.Shards))
	if notes := slices.Concat(wrong, plan.Blocked, notesOf(status), movesOf(plan)); len(notes) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	}
	if len(wrong) > 0 {
		return errors.New("the cluster is not whole: see above")
	}
	return nil
}

// nodeSummary is what is known of one node and all of its replicas.
type nodeSummary struct {
	name, api string
	starting  bool              // it answers, but has not opened its replicas
	silent    string            // why it could not be asked
	replicas  []wire.NodeStatus // those that answer
	shards    int               // that it has a replica of
	reasons   byReason          // why replicas are not ready, or could not be asked
}

// byReason collects the shards that the same is said of.
type byReason struct {
	texts  []string // in order
	shards map[string][]uint32
}

func (b *byReason) add(text string, shard uint32) {
	if b.shards == nil {
		b.shards = map[string][]uint32{}
	}
	if len(b.shards[text]) == 0 {
		b.texts = append(b.texts, text)
	}
	b.shards[text] = append(b.shards[text], shard)
}

// nodesOf lists the nodes of the cluster: those of its table, and members of shards that are not in
// the table yet.
func nodesOf(status wire.ClusterStatus) (nodes []*nodeSummary) {
	find := func(name, api string) *nodeSummary {
		at := slices.IndexFunc(nodes, func(n *nodeSummary) bool { return n.name == name })
		if at < 0 {
			at, nodes = len(nodes), append(nodes, &nodeSummary{name: name, api: api})
		}
		return nodes[at]
	}
	for _, n := range status.Table.Nodes {
		find(n.Name, n.APIAddress)
	}
	for _, state := range status.Nodes {
		n := find(state.Name, "")
		n.silent, n.starting = state.Error, state.Error == "" && !state.Joined
	}
	for _, shard := range status.Shards {
		for _, replica := range shard.Replicas {
			n := find(replica.ID, replica.APIAddress)
			n.shards++
			if replica.Status == nil {
				n.reasons.add(replica.Error, shard.Shard)
				continue
			}
			n.replicas = append(n.replicas, *replica.Status)
			if !replica.Status.Ready {
				n.reasons.add(strings.Join(replica.Status.NotReady, ", "), shard.Shard)
			}
		}
	}
	slices.SortStableFunc(nodes, func(a, b *nodeSummary) int {
		return cmp.Or(len(a.name)-len(b.name), strings.Compare(a.name, b.name)) // n2 before n10
	})
	return nodes
}

func (n *nodeSummary) ready() string {
	switch {
	case n.silent != "":
		return "no answer"
	case n.starting:
		return "starting"
	case len(n.reasons.texts) > 0:
		return "no"
	}
	return "yes"
}

func (n *nodeSummary) print(out io.Writer) {
	if len(n.replicas) == 0 {
		fmt.Fprintf(out, "%s\t%s\t%d\t-\t-\t-\t-\t-\t%s\n", n.name, n.ready(), n.shards, n.api)
		return
	}
	var keys, bytes uint64
	leads, disk := 0, "ok"
	for _, s := range n.replicas {
		keys, bytes = keys+s.Keys, bytes+s.Bytes
		if s.Role == "leader" {
			leads++
		}
		if s.Disk != "ok" {
			disk = s.Disk
		}
	}
	one := n.replicas[0]
	fmt.Fprintf(out, "%s\t%s\t%d\t%d\t%d\t%s of %s\t%s\t%s\t%s\n", n.name, n.ready(), n.shards, leads, keys, byteSize(bytes), byteSize(one.Quota), disk, one.Version, n.api)
}

func printShard(out io.Writer, shard wire.ShardStatus, allSlots int) {
	var names []string
	var commit, behind, keys uint64
	up := 0
	for _, replica := range shard.Replicas {
		names = append(names, replica.ID)
		if replica.Status != nil {
			up++
			commit, keys = max(commit, replica.Status.CommitIndex), max(keys, replica.Status.Keys)
		}
	}
	for _, replica := range shard.Replicas {
		if s := replica.Status; s != nil {
			behind = max(behind, commit-min(commit, s.AppliedIndex))
		}
	}
	slices.Sort(names) // not the order in which they became members
	fmt.Fprintf(out, "%d\t%s\t%s\t%d of %d\t%d\t%d\t%d %%\n", shard.Shard, cmp.Or(shard.Leader, "none"), strings.Join(names, " "), up, len(names), behind, keys, percent(shard.Slots, allSlots))
}

// percent is part of all in percent, rounded; 0 if all is 0.
func percent[N int | uint64](part, all N) N { return (100*part + all/2) / max(all, 1) }
