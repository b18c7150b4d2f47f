package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/store"
)

// storeSnapshot writes the snapshot of a shard with one value, and returns the size of its data.
func storeSnapshot(t *testing.T, directory string, index uint64, valueBytes int) uint64 {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m := store.New()
	_, err := m.Apply(index, 1, store.AppendEntry(nil, store.Entry{Commands: []store.Command{
		{
			Kind: store.CommandInit,
			Identity: &store.Identity{
				Cluster:          "test",
				ShardCount:       1,
				SlotFunction:     store.LastByte,
				IdempotencyBytes: 1 << 20,
			},
		},
		{Kind: store.CommandPut, Key: []byte("k"), Value: make([]byte, valueBytes)},
	}}))
	check(err)
	id := fmt.Sprintf("1-%d-0", index)
	directory = filepath.Join(directory, "snapshots", id)
	check(os.MkdirAll(directory, 0o700))
	check(os.WriteFile(filepath.Join(directory, "meta.json"),
		fmt.Appendf(nil, `{"Version":1,"ID":%q,"Index":%d,"Term":1}`, id, index), 0o600))
	state, err := os.Create(filepath.Join(directory, "state.bin"))
	check(err)
	check(errors.Join(m.View().WriteSnapshot(state), state.Close()))
	return m.View().DataBytes()
}

func TestDataOfTheNewestSnapshotsIsExpected(t *testing.T) {
	data := memdir.New(t)
	storeSnapshot(t, filepath.Join(data, "shard-0"), 9, 5000)
	want := storeSnapshot(t, filepath.Join(data, "shard-0"), 10, 1000) +
		storeSnapshot(t, filepath.Join(data, "shard-3"), 1, 200)
	if got := snapshotDataBytes(data); got != want || want < 1200 {
		t.Errorf("%d bytes, want %d", got, want)
	}
	if prepareHeap(data) {
		t.Error("the heap was prepared for little data")
	}
}

func TestCollectorWaitsOnceForTheSnapshots(t *testing.T) {
	data := memdir.New(t)
	storeSnapshot(t, filepath.Join(data, "shard-0"), 1, leastStartHeap)
	tuneCollectorWith(t, "400", "") // restores the settings afterwards
	t.Setenv("GOGC", "")
	TuneCollectorFor(t.Context(), data)
	if got := presentPercent(); got != 100*leastStartHeap/smallestHeap {
		t.Fatalf("GOGC is %d", got)
	}
	for began := time.Now(); presentPercent() > largestPercent; runtime.GC() {
		if time.Since(began) > time.Minute {
			t.Fatalf("GOGC is still %d", presentPercent())
		}
	}
}

// Each operation gets 200 MiB from the system and writes to each page: what a node with a million
// keys must do at its start, however it reads them.
func BenchmarkNewMemory(b *testing.B) {
	for name, advice := range map[string]int{
		"page-by-page": unix.MADV_NORMAL,
		"in-one-call":  unix.MADV_POPULATE_WRITE,
	} {
		b.Run(name, func(b *testing.B) {
			for range b.N {
				memory, err := unix.Mmap(-1, 0, 200<<20, unix.PROT_READ|unix.PROT_WRITE,
					unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
				if err != nil {
					b.Fatal(err)
				}
				b.Cleanup(func() { _ = unix.Munmap(memory) })
				if err := unix.Madvise(memory, advice); err != nil {
					b.Skip(err)
				}
				for i := 0; i < len(memory); i += os.Getpagesize() {
					memory[i] = 1
				}
			}
		})
	}
}
