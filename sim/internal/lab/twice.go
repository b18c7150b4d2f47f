package lab

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Difference describes two runs that should have been the same.
type Difference struct {
	Seed  uint64 `json:"seed"`
	What  string `json:"what"`            // "trace", or "memory" if only the memory differs
	First string `json:"first_differing"` // the first records that differ
}

// Twice checks that runs are deterministic. It runs all seeds of a campaign in l on all CPUs, and
// then again in the other lab on one CPU. It returns the seeds whose two runs differ, in ascending
// order, and the results of the first runs. The other lab must have the same programs; it can be l
// itself.
func (l *Lab) Twice(ctx context.Context, c Campaign, other *Lab) ([]Difference, []*sim.Result, error) {
	first := l.Campaign(ctx, c)
	before := runtime.GOMAXPROCS(1)
	second := other.Campaign(ctx, c)
	runtime.GOMAXPROCS(before)
	if err := ctx.Err(); err != nil {
		return nil, first, err
	}
	var list []Difference
	for i, a := range first {
		b := second[i]
		if a.Trace == b.Trace && a.Memory == b.Memory {
			continue
		}
		d := Difference{Seed: a.Seed, What: "memory"}
		var err error
		if a.Trace != b.Trace {
			d.What = "trace"
			d.First, err = explain(ctx, l, other, Draw(a.Seed, c.Defaults))
		}
		if list = append(list, d); err != nil {
			return list, first, err
		}
	}
	return list, first, nil
}

// explain runs a schedule in both labs again and describes the first difference of the traces.
func explain(ctx context.Context, a, b *Lab, s *schedule.Schedule) (string, error) {
	kept, err := os.CreateTemp("", "trace")
	if err != nil {
		return "", fmt.Errorf("keep a trace: %w", err)
	}
	defer os.Remove(kept.Name())
	defer kept.Close()
	a.Run(ctx, s, cluster.Options{Trace: kept})
	if _, err := kept.Seek(0, io.SeekStart); err != nil {
		return "", fmt.Errorf("keep a trace: %w", err)
	}
	part := &firstDifference{kept: bufio.NewReaderSize(kept, 1<<20)}
	b.Run(ctx, s, cluster.Options{Trace: part})
	return part.text(), ctx.Err()
}

// firstDifference compares a trace with a saved one while it is written.
type firstDifference struct {
	kept   *bufio.Reader
	record [vm.RecordBytes]byte
	count  int
	found  string
}

// Write implements io.Writer. b must consist of complete trace records.
func (p *firstDifference) Write(b []byte) (int, error) {
	n := len(b)
	for ; len(b) >= vm.RecordBytes && p.found == ""; b = b[vm.RecordBytes:] {
		mine := b[:vm.RecordBytes]
		_, err := io.ReadFull(p.kept, p.record[:])
		switch {
		case errors.Is(err, io.EOF):
			p.found = fmt.Sprintf("record %d: one run had ended, the other: %s", p.count, vm.ParseRecord(mine))
		case err != nil:
			p.found = fmt.Sprintf("record %d: the kept trace: %v", p.count, err)
		case !bytes.Equal(mine, p.record[:]):
			p.found = fmt.Sprintf("record %d: %s; or: %s", p.count, vm.ParseRecord(p.record[:]), vm.ParseRecord(mine))
		}
		p.count++
	}
	return n, nil
}

func (p *firstDifference) text() string {
	if p.found != "" {
		return p.found
	}
	if _, err := io.ReadFull(p.kept, p.record[:]); err == nil {
		return fmt.Sprintf("record %d: one run had ended, the other: %s", p.count, vm.ParseRecord(p.record[:]))
	}
	return "in another run of both, they did not differ"
}
