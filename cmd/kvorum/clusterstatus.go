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

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/diagnosis"
)

type statusCmd struct {
	JSON       bool `name:"json" help:"Print all details, as JSON."`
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
	// check concurrently with Plan, because each of them waits a second for a node that hangs
	checked := make(chan error, 1)
	go func() { checked <- c.checkEndpoints(p, status.Table) }()
	plan, err := kv.Plan(p.ctx)
	if err != nil {
		return err
	}
	return errors.Join(printStatus(p.stdout, p.line, status, plan), <-checked)
}

// checkEndpoints returns an error if one of the endpoints belongs to a different cluster. This
// happens if a node was started without --join and so formed its own cluster. Clients with these
// endpoints would then use either cluster.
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
			errs = append(errs, fmt.Errorf("%s belongs to another cluster named %s: name only nodes of one cluster; "+
				"a node joins a cluster with an empty --data and --join", withoutUser(url), table.Cluster))
		}
		kv.Close()
	}
	return errors.Join(errs...)
}

// printStatus prints the nodes, the shards, and then what is wrong and what to do about it. It
// returns an error if something is wrong.
func printStatus(w io.Writer, line commandLine, status wire.ClusterStatus, plan wire.PlacementPlan) error {
	nodes := diagnosis.Nodes(status)
	fmt.Fprintf(w, "cluster %s: %s, %s, slot function %s\n", status.Table.Cluster, counted(len(nodes), "node"),
		counted(len(status.Shards), "shard"), status.Table.SlotFunction)
	if zone := status.Table.Settings.LeaderZone; zone != "" {
		fmt.Fprintln(w, "leaders shall be in zone", zone)
	}
	if survival := diagnosis.Survival(status); survival != "" {
		fmt.Fprintln(w, survival)
	}
	out := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	hasZones := slices.ContainsFunc(nodes, func(n *diagnosis.Node) bool { return n.Zone != "" })
	zoneColumn := func(zone string) string {
		if !hasZones {
			return ""
		}
		return cmp.Or(zone, "-") + "\t"
	}
	fmt.Fprintf(out, "\nNODE\t%sREADY\tREPLICAS\tLEADS\tKEYS\tMEMORY\tDISK\tVERSION\tAPI\n", zoneColumn("ZONE"))
	for _, n := range nodes {
		fmt.Fprintf(out, "%s\t%s", n.Name, zoneColumn(n.Zone))
		printNode(out, n)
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
	return printFindings(w, line, diagnosis.Findings(status, plan))
}

// printFindings prints the findings with their remedies. It returns an error if a finding is a
// failure.
func printFindings(w io.Writer, line commandLine, findings []diagnosis.Finding) error {
	if len(findings) > 0 {
		fmt.Fprintln(w)
	}
	for _, f := range findings {
		fmt.Fprint(w, f.Text)
		if f.Age() > 0 {
			fmt.Fprintf(w, "; this began %s ago", f.Age())
		}
		for _, remedy := range f.Remedies {
			fmt.Fprintf(w, "; %s: '%s'", remedy.Purpose, line.atSameCluster(remedy.Command...))
		}
		fmt.Fprintln(w)
	}
	if slices.ContainsFunc(findings, func(f diagnosis.Finding) bool { return f.Severity == diagnosis.Failure }) {
		return errors.New("the cluster is not whole: see above")
	}
	return nil
}

// printNode prints the columns from READY on.
func printNode(out io.Writer, n *diagnosis.Node) {
	replicas := fmt.Sprint(n.Replicas)
	if n.NonVoting {
		replicas += " non-voting"
	}
	if n.Answering == 0 {
		fmt.Fprintf(out, "%s\t%s\t-\t-\t-\t-\t-\t%s\n", n.Ready, replicas, n.API)
		return
	}
	fmt.Fprintf(out, "%s\t%s\t%d\t%d\t%s of %s\t%s\t%s\t%s\n",
		n.Ready, replicas, n.Leads, n.Keys, byteSize(n.Bytes), byteSize(n.Quota), n.Disk, n.Version, n.API)
}

func printShard(out io.Writer, shard wire.ShardStatus, allSlots int) {
	var names []string
	var keys uint64
	up := 0
	for _, replica := range shard.Replicas {
		names = append(names, replica.ID)
		if replica.Status != nil {
			up++
			keys = max(keys, replica.Status.Keys)
		}
	}
	slices.Sort(names) // not the order in which they became members
	lag := "-"         // only a leader knows the lag
	if shard.Leader != "" {
		lag = diagnosis.LagOf(shard).Round(time.Second).String()
	}
	fmt.Fprintf(out, "%d\t%s\t%s\t%d of %d\t%s\t%d\t%s\n", shard.Shard, cmp.Or(shard.Leader, "none"),
		strings.Join(names, " "), up, len(names), lag, keys,
		percentText(float64(shard.Slots)/float64(max(allSlots, 1))))
}

// percentText formats a fraction as a percentage. It never rounds a positive fraction to 0, because
// a few buckets of one slot can hold most of the keys.
func percentText(fraction float64) string {
	if 0 < fraction && fraction < 0.01 {
		return "<1 %"
	}
	return fmt.Sprintf("%.0f %%", 100*fraction)
}
