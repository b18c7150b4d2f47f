package trial

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
)

// replicaState is the state that a replica reported at the end of the trial.
type replicaState struct {
	node    string
	shard   wire.Shard
	applied uint64
	digest  string
}

// String names the replica.
func (s replicaState) String() string { return fmt.Sprintf("%s (shard %d)", s.node, s.shard) }

// replicaStates asks every replica, through one node, for its last applied index and the digest of
// its state.
func (p *processes) replicaStates(ctx context.Context) ([]replicaState, error) {
	status, err := p.Nodes[0].ClusterStatus(ctx)
	if err != nil {
		return nil, err
	}
	return statesIn(status)
}

// statesIn returns the states of all replicas. The error names those that are not ready.
func statesIn(status wire.ClusterStatus) (all []replicaState, err error) {
	for _, shard := range status.Shards {
		for _, r := range shard.Replicas {
			if notReady := ready(r); notReady != nil {
				err = errors.Join(err, fmt.Errorf("shard %d: %w", shard.Shard, notReady))
				continue
			}
			all = append(all, replicaState{
				node:    r.ID,
				shard:   shard.Shard,
				applied: r.Status.AppliedIndex,
				digest:  r.Status.Digest,
			})
		}
	}
	return all, err
}

// order is the order in which the shards executed all writes. It is read from the logs on the
// nodes' disks, so it does not depend on replies. The commit log check uses it.
type order struct {
	commits  []lin.Commit // nil: not known
	why      string       // reason if the order is not known
	findings []string
}

func (p *processes) order(all []replicaState) order {
	directories := map[string]string{}
	for _, n := range p.Nodes {
		directories[n.Name] = n.Data
	}
	return readOrder(all, directories)
}

// readOrder reads the commit order from the data directories of stopped nodes. directories maps the
// name of each node to its directory. All applied entries are committed, so the log up to the last
// applied index is the order. If a snapshot has replaced the beginning of a shard's log on every
// replica, the order is incomplete and cannot be used.
func readOrder(all []replicaState, directories map[string]string) (o order) {
	o.commits, o.findings = []lin.Commit{}, differentStates(all)
	parts := map[wire.Shard]*commitlog.SplitSnapshot{} // of shards that splits have made
	for _, shard := range shardsOf(all) {              // in order: a new shard has a higher number than its parent
		replay, why := o.shard(shard, parts[shard], all, directories)
		if why != "" {
			return order{why: why, findings: o.findings}
		}
		maps.Copy(parts, replay.SplitSnapshots)
		o.commits = append(o.commits, workload.WithoutApplications(replay.Commits)...)
		for _, s := range all {
			if s.shard != shard {
				continue
			}
			if want := replay.DigestAt(s.applied); want != s.digest {
				o.findings = append(o.findings,
					fmt.Sprintf("%s at index %d holds the state %s, the log gives %s", s, s.applied, s.digest, want))
			}
		}
	}
	return o
}

// shardsOf returns the shards that have replicas, sorted.
func shardsOf(all []replicaState) (shards []wire.Shard) {
	for _, s := range all {
		shards = append(shards, s.shard)
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

// differentStates returns replicas that reported different states at the same index. This check
// needs no log.
func differentStates(all []replicaState) (findings []string) {
	for i, a := range all {
		for _, b := range all[:i] {
			if a.shard == b.shard && a.applied == b.applied && a.digest != b.digest {
				findings = append(findings, fmt.Sprintf("at index %d %s holds the state %s and %s holds %s",
					a.applied, a, a.digest, b, b.digest))
			}
		}
	}
	return findings
}

// shard replays the log of one shard. part is the initial state of a shard that was created by a
// split, and nil for other shards. If the log cannot be replayed, the returned string says why.
func (o *order) shard(
	shard wire.Shard, part *commitlog.SplitSnapshot, all []replicaState, directories map[string]string,
) (*commitlog.Replay, string) {
	var disks []disk
	for _, s := range all {
		if s.shard != shard {
			continue
		}
		image, err := readDisk(filepath.Join(directories[s.node], fmt.Sprintf("shard-%d", shard)))
		if err != nil {
			o.findings = append(o.findings, fmt.Sprintf("the disk of %s: %v", s, err))
			continue
		}
		disks = append(disks, disk{s, image})
	}
	first := uint64(1)
	if part != nil {
		first = 2 // the initial state from the split takes the place of entry 1
	}
	log, why := o.joinLogs(disks, first)
	if why != "" {
		return nil, why
	}
	entries := make([]commitlog.Entry, 0, len(log))
	for _, e := range log {
		entries = append(entries, commitlog.Entry{Index: e.Index, Term: e.Term, Type: e.Type, Data: e.Data})
	}
	replay, err := commitlog.New(shard, part, entries)
	if replay.Difference != nil {
		o.findings = append(o.findings, replay.Difference.Error())
	}
	if err != nil {
		o.findings = append(o.findings, err.Error())
		return nil, err.Error()
	}
	return replay, ""
}

// disk is the state that a replica reported and the content of its disk after its node ended.
type disk struct {
	replicaState
	image nodedisk.Image
}

// executed returns the log up to the last entry that the node has applied.
func (d disk) executed() []nodedisk.Entry {
	entries := d.image.Entries
	return entries[:sort.Search(len(entries), func(i int) bool { return entries[i].Index > d.applied })]
}

// joinLogs combines the logs of a shard's replicas into one, from the first entry of the shard to
// the last entry that any node has executed. It reports nodes whose logs differ or lack entries
// that they have executed. why is set if no log has the first entry.
func (o *order) joinLogs(disks []disk, first uint64) (log []nodedisk.Entry, why string) {
	from := ""
	for _, d := range disks {
		if last := max(d.image.Last, d.image.SnapshotIndex()); last < d.applied {
			o.findings = append(o.findings,
				fmt.Sprintf("%s has executed entries up to %d, and its disk has them up to %d", d, d.applied, last))
		}
		if d.image.First > first {
			why = fmt.Sprintf("%s has cut off its log before entry %d behind a snapshot", d, d.image.First)
		} else if executed := d.executed(); len(executed) > len(log) {
			log, from = executed, d.String()
		}
	}
	if len(log) == 0 {
		return nil, why
	}
	for _, d := range disks {
		executed := d.executed()
		if at := firstDifference(log, executed); at > 0 {
			o.findings = append(o.findings,
				fmt.Sprintf("%s and %s have executed different entries at index %d", from, d, at))
			continue
		}
		end := log[len(log)-1].Index
		if len(executed) == 0 || executed[len(executed)-1].Index <= end {
			continue
		}
		if d.image.First > end+1 {
			return nil, why
		}
		log = append(slices.Clip(log), executed[sort.Search(len(executed), func(i int) bool {
			return executed[i].Index > end
		}):]...)
	}
	return log, ""
}

// firstDifference returns the first index at which two logs have different entries, or 0. Both are
// sorted by index. One may begin later than the other, or have a gap that a snapshot covers.
func firstDifference(a, b []nodedisk.Entry) uint64 {
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0].Index < b[0].Index:
			a = a[1:]
		case a[0].Index > b[0].Index:
			b = b[1:]
		case a[0].Term != b[0].Term || a[0].Type != b[0].Type || !bytes.Equal(a[0].Data, b[0].Data):
			return b[0].Index
		default:
			a, b = a[1:], b[1:]
		}
	}
	return 0
}

// readDisk reads the directory of a replica whose node has ended: identity, log, and the snapshots
// that cover gaps in the log.
func readDisk(directory string) (nodedisk.Image, error) {
	const journal = "../" + nodedisk.JournalName
	names := []string{"identity.json", "raft.db", journal}
	snapshots, err := filepath.Glob(filepath.Join(directory, "snapshots", "*", "*"))
	if err != nil {
		return nodedisk.Image{}, err
	}
	for _, name := range snapshots {
		rest, err := filepath.Rel(directory, name)
		if err != nil {
			return nodedisk.Image{}, err
		}
		names = append(names, filepath.ToSlash(rest))
	}
	files := map[string][]byte{}
	for _, name := range names {
		b, err := os.ReadFile(filepath.Join(directory, name))
		if err != nil {
			return nodedisk.Image{}, err
		}
		files[name] = b
	}
	image, err := nodedisk.Read(files, files[journal])
	if err == nil && len(image.Problems) > 0 {
		err = fmt.Errorf("%s: %s", image.Problems[0].Oracle, image.Problems[0].Detail)
	}
	return image, err
}

// write writes the order as the file for lincheck --commits.
func (o order) write(name string) error {
	if o.commits == nil {
		return nil
	}
	return testrun.WriteFile(name, func(w io.Writer) error {
		all := lin.NewCommitWriter(w)
		for _, c := range o.commits {
			if err := all.Write(c); err != nil {
				return err
			}
		}
		return all.Flush()
	})
}
