package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"
)

// benchmarkKeys is the size of the store that most benchmarks run against.
const benchmarkKeys = 100_000

func benchmarkKey(dst []byte, n uint64) []byte {
	n = n * 0x9e3779b97f4a7c15 // spreads the keys over the slots
	return fmt.Appendf(dst[:0], "user:%016x", n)
}

func filled(tb testing.TB, keys, valueBytes int) *StateMachine {
	tb.Helper()
	m := started(tb, identity(LastByte))
	value := bytes.Repeat([]byte{'v'}, valueBytes)
	var commands []Command
	for i := range keys {
		commands = append(commands, Command{Kind: CommandPut, Key: benchmarkKey(nil, uint64(i)), Value: value})
		if len(commands) == 512 || i == keys-1 {
			mustApply(tb, m, Entry{Time: uint64(i), Commands: commands})
			commands = commands[:0]
		}
	}
	return m
}

// Each operation is one put of a 21-byte key and a 100-byte value into a store with 100,000 keys.
func BenchmarkApplyPut(b *testing.B) {
	for _, size := range []int{1, 64, 512} {
		b.Run(fmt.Sprintf("entry=%d", size), func(b *testing.B) { benchmarkPuts(b, size, "") })
	}
	b.Run("keyed=512", func(b *testing.B) { benchmarkPuts(b, 512, "key-of-the-request") })
}

func benchmarkPuts(b *testing.B, size int, idempotencyKey string) {
	m := filled(b, benchmarkKeys, 100)
	value := bytes.Repeat([]byte{'w'}, 100)
	var entries [200][]byte
	prepare := func(round int) {
		commands := make([]Command, size)
		for i := range entries {
			for j := range commands {
				n := (round*len(entries)+i)*size + j
				commands[j] = Command{Kind: CommandPut, Key: benchmarkKey(nil, uint64(n)%benchmarkKeys), Value: value}
				if idempotencyKey != "" {
					commands[j].IdempotencyKey = fmt.Sprint(idempotencyKey, n)
				}
			}
			entries[i] = AppendEntry(entries[i][:0], Entry{
				Stopwatch: Reading{1, uint64(round) * idempotencyLifetime},
				Commands:  commands,
			})
		}
	}
	prepare(0)
	index := m.View().Index()
	b.ReportAllocs()
	b.ResetTimer()
	for done, i := 0, 0; done < b.N; done, i = done+size, i+1 {
		if i > 0 && i%len(entries) == 0 && idempotencyKey != "" { // each key is new
			b.StopTimer()
			prepare(i / len(entries))
			b.StartTimer()
		}
		index++
		if _, err := m.Apply(index, 1, entries[i%len(entries)]); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "puts/s")
}

// A million rows expire at the same moment. Each operation is the 1000 entries that remove them,
// with one put in each. The rows of "lasting" do not expire, so there it is the puts alone.
func BenchmarkExpiry(b *testing.B) {
	const keys = 1000 * MaxExpirations
	for name, ttl := range map[string]uint64{"expiring": 1000, "lasting": 0} {
		b.Run(name, func(b *testing.B) {
			var took []time.Duration
			for range b.N {
				b.StopTimer()
				m := started(b, identity(LastByte))
				commands := make([]Command, 500)
				for i := range keys {
					commands[i%500] = Command{
						Kind:  CommandPut,
						Key:   benchmarkKey(nil, uint64(i)),
						Value: make([]byte, 100),
						TTL:   ttl,
					}
					if i%500 == 499 {
						mustApply(b, m, Entry{Stopwatch: Reading{1, 1}, Commands: commands})
					}
				}
				entry := AppendEntry(nil, Entry{
					Stopwatch: Reading{1, 5000},
					Commands:  []Command{put("meanwhile", "v")},
				})
				b.StartTimer()
				for range keys / MaxExpirations {
					began := time.Now()
					if _, err := m.Apply(m.View().Index()+1, 1, entry); err != nil {
						b.Fatal(err)
					}
					took = append(took, time.Since(began))
				}
				if left := m.View().Keys(); ttl > 0 && left != 1 {
					b.Fatalf("%d keys are left", left)
				}
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds()), "median-µs")
			b.ReportMetric(float64(took[len(took)-1].Microseconds()), "longest-µs")
		})
	}
}

func BenchmarkGet(b *testing.B) {
	v := filled(b, benchmarkKeys, 100).View()
	var key []byte
	b.ReportAllocs()
	i := uint64(0)
	for b.Loop() {
		i++
		key = benchmarkKey(key, i%benchmarkKeys)
		if _, ok := v.Get(key); !ok {
			b.Fatal("absent")
		}
	}
}

// Each operation is one page of a listing.
func BenchmarkScan(b *testing.B) {
	v := filled(b, benchmarkKeys, 100).View()
	for _, limit := range []int{1, 1000} {
		b.Run(fmt.Sprintf("rows=%d", limit), func(b *testing.B) {
			b.ReportAllocs()
			i := uint64(0)
			for b.Loop() {
				i++
				n := 0
				v.Scan(Selection{Prefix: []byte("user:"), After: benchmarkKey(nil, i%1000)}, func([]byte, Row) bool {
					n++
					return n < limit
				})
			}
		})
	}
}

// Each operation is one put in its own entry, with and without a goroutine that reads every view.
func BenchmarkPublish(b *testing.B) {
	b.Run("idle", func(b *testing.B) { benchmarkPuts(b, 1, "") })
	b.Run("read", func(b *testing.B) {
		m := filled(b, benchmarkKeys, 100)
		stop, reads := make(chan struct{}), uint64(0)
		var readers sync.WaitGroup
		readers.Go(func() {
			var key []byte
			for ; ; reads++ {
				select {
				case <-stop:
					return
				default:
				}
				key = benchmarkKey(key, reads%benchmarkKeys)
				m.View().Get(key)
			}
		})
		entry := AppendEntry(nil, Entry{
			Commands: []Command{{Kind: CommandPut, Key: benchmarkKey(nil, 7), Value: make([]byte, 100)}},
		})
		b.ReportAllocs()
		b.ResetTimer()
		for i := range b.N {
			if _, err := m.Apply(1<<32+uint64(i), 1, entry); err != nil {
				b.Fatal(err)
			}
		}
		b.StopTimer()
		close(stop)
		readers.Wait()
		b.ReportMetric(float64(reads)/b.Elapsed().Seconds(), "reads/s")
	})
}

func BenchmarkWriteSnapshot(b *testing.B) {
	v := filled(b, benchmarkKeys, 100).View()
	var n countingWriter
	if err := v.WriteSnapshot(&n); err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(n))
	b.ReportAllocs()
	for b.Loop() {
		if err := v.WriteSnapshot(io.Discard); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(benchmarkKeys*float64(b.N)/b.Elapsed().Seconds(), "rows/s")
}

func BenchmarkRestore(b *testing.B) {
	snapshot := snapshotOf(b, filled(b, benchmarkKeys, 100).View())
	b.SetBytes(int64(len(snapshot)))
	b.ReportAllocs()
	for b.Loop() {
		if err := New().Restore(bytes.NewReader(snapshot)); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(benchmarkKeys*float64(b.N)/b.Elapsed().Seconds(), "rows/s")
}

func BenchmarkDecodeEntry(b *testing.B) {
	e := Entry{Time: 1}
	for i := range 512 {
		key := binary.BigEndian.AppendUint64(nil, uint64(i))
		e.Commands = append(e.Commands, Command{Kind: CommandPut, Key: key, Value: make([]byte, 100)})
	}
	encoded := AppendEntry(nil, e)
	b.SetBytes(int64(len(encoded)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := DecodeEntry(encoded); err != nil {
			b.Fatal(err)
		}
	}
}

type countingWriter int64

func (n *countingWriter) Write(b []byte) (int, error) {
	*n += countingWriter(len(b))
	return len(b), nil
}

// TestSizesMatchTheHeap compares the sizes that the state machine reports with the memory on the
// heap.
func TestSizesMatchTheHeap(t *testing.T) {
	const rows = 50_000
	for _, kind := range []string{"data", "operations", "writers", "expiring"} {
		t.Run(kind, func(t *testing.T) {
			m := started(t, identity(LastByte))
			before := heap()
			commands := make([]Command, 1)
			var entry []byte
			for i := range uint64(rows) {
				c := &commands[0]
				*c = Command{Kind: CommandPut, Key: benchmarkKey(nil, i), Value: make([]byte, 40)}
				if kind == "expiring" {
					c.TTL = 1000 + i
				}
				if kind == "operations" {
					// A delete of an absent key leaves its idempotency row only.
					*c = Command{Kind: CommandDelete, Key: c.Key, IdempotencyKey: fmt.Sprintf("request-%d", i)}
				}
				if kind == "writers" {
					*c = del(string(c.Key)).by(1+i*0x9e3779b97f4a7c15, 1) // writers are in random order
				}
				entry = AppendEntry(entry[:0], Entry{Commands: commands})
				if _, err := m.Apply(m.View().Index()+1, 1, entry); err != nil {
					t.Fatal(err)
				}
			}
			used := heap() - before
			ratio := float64(m.View().Bytes()) / float64(used)
			t.Logf("%d rows: %d bytes counted, %d bytes of heap: ratio %.2f", rows, m.View().Bytes(), used, ratio)
			if ratio < 0.8 || ratio > 1.35 {
				t.Errorf("the accounting is off by more than it may: ratio %.2f", ratio)
			}
			runtime.KeepAlive(m)
		})
	}
}

func heap() uint64 {
	runtime.GC()
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return s.HeapAlloc
}

// Each operation hands half of a shard with 1,000,000 rows, all with idempotency rows, to a new
// shard, and makes its state machine.
func BenchmarkSplit(b *testing.B) {
	const rows = 1_000_000
	m := started(b, identity(LastByte))
	var commands []Command
	for i := range uint64(rows) {
		commands = append(commands, Command{
			Kind:           CommandPut,
			Key:            binary.BigEndian.AppendUint64(nil, i),
			Value:          make([]byte, 100),
			IdempotencyKey: fmt.Sprint(i),
		})
		if len(commands) == 512 || i == rows-1 {
			do(b, m, i/100, commands...)
			commands = commands[:0]
		}
	}
	half := Split{NewShard: 1, Epoch: 2, Buckets: slotsOfShard(0, 2)}
	entry := AppendEntry(nil, Entry{Commands: []Command{{Kind: CommandSplit, Split: &half}}})
	before := newSplitSnapshot(0, 0, m.state)
	for b.Loop() {
		b.StopTimer()
		m = NewFromSplitSnapshot(before)
		b.StartTimer()
		if r, err := m.Apply(m.View().Index()+1, 1, entry); err != nil || r[0].Code != OK {
			b.Fatal(r, err)
		}
		if n := NewFromSplitSnapshot(m.View().SplitSnapshots()[0]); n.View().Keys() != rows/2 {
			b.Fatal(n.View().Keys())
		}
	}
}
