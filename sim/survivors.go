package sim

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/vm"
)

// disaster is what would be left if all nodes lost their power at one moment, and some of them
// their disks. The cluster goes on, so that its logs show later which entries were committed.
type disaster struct {
	at        time.Duration
	survivors []string
	isAll     bool              // no disk was lost or damaged
	disk      *disk.Disk        // with a directory for each survivor
	committed map[uint32]uint64 // commit index at that moment, by shard
	backup    *recovered        // nil if none was made
}

// disastersInRun: each needs a start of the program.
const disastersInRun = 2

// planDisasters copies the disks of some nodes at random moments during the faults.
func (w *Simulation) planDisasters() {
	if w.Nodes == 1 { // its log is not known
		return
	}
	draw := w.stream("disasters", 0)
	for range disastersInRun {
		w.timeline.After(time.Duration(1+draw.Int64N(int64(w.Duration))), func() {
			nodes := slices.Clone(w.nodes)
			draw.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
			w.disasters = append(w.disasters, w.copySurvivors(nodes[:1+draw.IntN(len(nodes))]))
		})
	}
}

func (w *Simulation) copySurvivors(nodes []*Node) *disaster {
	d := &disaster{at: w.now(), isAll: len(nodes) == len(w.nodes), disk: disk.New(), committed: map[uint32]uint64{}}
	for _, shard := range w.shardNumbers() {
		d.committed[uint32(shard)] = w.monitor.tap.CommitIndex(uint32(shard))
	}
	for _, n := range nodes {
		files := nodedisk.Folder(n.disk.Durable(), dataFolder)
		if record, _ := nodedisk.ReadNode(files); n.isDamaged() || record == nil || !record.Created {
			d.isAll = d.isAll && !n.isOn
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
	file.WriteAt(content, 0)
}

// recoverFromDisasters runs 'kvorum recover' on each copy.
func (w *Simulation) recoverFromDisasters() {
	if w.stopped || len(w.disasters) == 0 || slices.ContainsFunc(ClassesOf(Beyond), func(id string) bool { return w.nemesis.fired[id] > 0 }) {
		return
	}
	for _, d := range w.disasters {
		if len(d.survivors) > 0 {
			var err error
			d.backup, err = w.runRecover(d)
			w.reportRecovery(d, err)
		}
	}
}

// checkRecoveries checks what 'kvorum recover' has claimed.
func (w *Simulation) checkRecoveries(logs committedLogs) {
	for _, d := range w.disasters {
		if d.backup != nil {
			w.reportRecovery(d, d.backup.check(d, logs, w.reach))
		}
	}
}

func (w *Simulation) reportRecovery(d *disaster, err error) {
	if err != nil {
		w.fail("recovery", fmt.Sprintf("from %s as of %s: %v", strings.Join(d.survivors, " "), d.at, err))
	}
}

// runRecover returns an empty backup if the survivors had no data.
func (w *Simulation) runRecover(d *disaster) (*recovered, error) {
	var output [3]bytes.Buffer // by file descriptor
	before, after := sha256.New(), sha256.New()
	d.disk.Hash(before)
	done := false
	m := w.startMachine(vm.Config{
		Program: w.options.Programs.Node, Args: append([]string{"kvorum", "recover", "--output=-"}, d.survivors...),
		Disk: d.disk, Host: w.clientHost, Clock: vm.NewClock(), Random: w.stream("random/recover", w.machines),
		Output: func(fd int, b []byte) { output[fd].Write(b) },
		Exited: func(int, error) { done = true },
	})
	w.advance(w.timeline.Now().Add(convergenceTime), func() bool { return done })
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
