package oracles

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/vm"
)

// disasters is the oracle "recovery".
type disasters struct {
	*cluster.Cluster
	list []*disaster
}

// disaster is a copy of what would be left if all nodes lost power at one moment and some of them
// also lost their disks. The simulated cluster itself keeps running, so its logs later show which
// entries were committed.
type disaster struct {
	at        time.Duration
	survivors []string
	isAll     bool                  // no disk was lost or damaged
	disk      *disk.Disk            // with a directory for each survivor
	committed map[wire.Shard]uint64 // commit index at that moment, by shard
	backup    *recovered            // the output of 'kvorum recover'; nil if there is none
}

// disastersInRun is the number of disasters in each run. It is small because each disaster needs
// its own run of 'kvorum recover'.
const disastersInRun = 2

// planDisasters copies the disks of some nodes at random moments during the faults.
func (ds *disasters) planDisasters() {
	if ds.Schedule.Nodes == 1 { // a single node sends no entries, so its log is not known
		return
	}
	draw := ds.Schedule.Random("disasters", 0)
	for range disastersInRun {
		ds.Timeline.After(time.Duration(1+draw.Int64N(int64(ds.Schedule.Duration))), func() {
			nodes := slices.Clone(ds.Topology.Nodes)
			draw.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
			ds.list = append(ds.list, ds.copySurvivors(nodes[:1+draw.IntN(len(nodes))]))
		})
	}
}

func (ds *disasters) copySurvivors(nodes []*cluster.Node) *disaster {
	d := &disaster{
		at:        ds.Timeline.Elapsed(),
		isAll:     len(nodes) == len(ds.Topology.Nodes),
		disk:      disk.New(),
		committed: map[wire.Shard]uint64{},
	}
	for _, shard := range ds.Topology.ShardNumbers() {
		d.committed[wire.Shard(shard)] = ds.Tap.CommitIndex(wire.Shard(shard))
	}
	for _, n := range nodes {
		files := nodedisk.Directory(n.Disk.Durable(), cluster.DataDir)
		if record, _ := nodedisk.ReadNode(files); n.IsDamaged() || record == nil || !record.Created {
			d.isAll = d.isAll && !n.IsOn
			continue
		}
		d.survivors = append(d.survivors, "/"+n.Name)
		for _, name := range slices.Sorted(maps.Keys(files)) {
			putFile(d.disk, n.Name+"/"+name, files[name])
		}
	}
	return d
}

// putFile writes a file and its directories to a disk without faults.
func putFile(to *disk.Disk, name string, content []byte) {
	for i := range name {
		if name[i] == '/' {
			to.Mkdir(name[:i])
		}
	}
	file, _ := to.Open(name, disk.Open{Create: true})
	file.Truncate(int64(len(content)))
	file.WriteAt(bytes.TrimRight(content, "\x00"), 0) // most of a large journal is empty
}

// recoverFromDisasters runs 'kvorum recover' on each copy.
func (ds *disasters) recoverFromDisasters() {
	if ds.Journal.Stopped {
		return
	}
	for _, d := range ds.list {
		if len(d.survivors) > 0 {
			var err error
			d.backup, err = ds.runRecover(d)
			ds.reportRecovery(d, err)
		}
	}
}

// checkRecoveries checks what 'kvorum recover' has claimed.
func (ds *disasters) checkRecoveries(logs CommittedLogs) {
	for _, d := range ds.list {
		if d.backup != nil {
			ds.reportRecovery(d, d.backup.check(d, logs, ds.Journal.Reach))
		}
	}
}

func (ds *disasters) reportRecovery(d *disaster, err error) {
	if err != nil {
		ds.Journal.Fail("recovery", fmt.Sprintf("from %s as of %s: %v", strings.Join(d.survivors, " "), d.at, err))
	}
}

// runRecover runs 'kvorum recover' on the disks of the survivors and returns the backup that it
// wrote. The backup is empty if the survivors had no data.
func (ds *disasters) runRecover(d *disaster) (*recovered, error) {
	var output [3]bytes.Buffer // by file descriptor
	before, after := sha256.New(), sha256.New()
	d.disk.Hash(before)
	done := false
	m := ds.Launcher.Start(vm.Config{
		Program: ds.Launcher.Programs.Node,
		Args:    append([]string{"kvorum", "recover", "--output=-"}, d.survivors...),
		Disk:    d.disk,
		Host:    ds.Clients.Host,
		Clock:   vm.NewClock(),
		Random:  ds.Schedule.Random("random/recover", ds.Launcher.Count),
		Output:  func(fd int, b []byte) { output[fd].Write(b) },
		Exited:  func(int, error) { done = true },
	})
	ds.Advance(ds.Timeline.Now().Add(convergenceTime), func() bool { return done })
	m.Kill()
	d.disk.Hash(after)
	switch report := output[2].String(); {
	case !bytes.Equal(before.Sum(nil), after.Sum(nil)):
		return nil, fmt.Errorf("the directories were changed: %s", report)
	case strings.Contains(report, "damaged replica"):
		return nil, fmt.Errorf("an intact replica was refused: %s", report)
	case strings.Contains(report, "no intact replica with data"):
		return &recovered{}, nil
	}
	backup, err := readRecovered(&output[1])
	if err != nil {
		err = fmt.Errorf("%w: %s", err, output[2].String())
	}
	return backup, err
}
