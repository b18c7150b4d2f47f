package disk

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// model is a second, simple implementation of a disk with one directory, as POSIX describes it: the
// bytes that a program sees in each file, and those that may be durable.
type model struct {
	files map[string]*modelFile
	names map[string]bool // certainly durable
	maybe map[string]bool // changed since the last sync of the directory: may exist or not
}

type modelFile struct {
	data    []byte
	durable []byte
	changes []change // since the last sync
}

const blockBytes = 700 // more than a sector, so that a power loss can leave half a write

// TestDiskMatchesModel writes, truncates, syncs, creates and removes files at random, with power
// losses in between. A running program always sees what it wrote. After a power loss, the synced
// bytes are there, and some of the later changes, either complete or cut off at a sector.
func TestDiskMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := New()
		m := &model{files: map[string]*modelFile{}, names: map[string]bool{}, maybe: map[string]bool{}}
		name := func(t *rapid.T) string { return rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "name") }
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				n, offset := name(t), int64(rapid.IntRange(0, 3000).Draw(t, "offset"))
				b := bytes.Repeat([]byte{byte(rapid.IntRange(1, 250).Draw(t, "byte"))},
					rapid.IntRange(1, blockBytes).Draw(t, "bytes"))
				f := open(t, d, n)
				if wrote, errno := f.WriteAt(b, offset); wrote != len(b) || errno != 0 {
					t.Fatalf("write: %d, %d", wrote, errno)
				}
				m.change(n, change{offset: offset, bytes: b})
			},
			"truncate": func(t *rapid.T) {
				n, size := name(t), int64(rapid.IntRange(0, 3000).Draw(t, "size"))
				if errno := open(t, d, n).Truncate(size); errno != 0 {
					t.Fatal(errno)
				}
				m.change(n, change{size: size})
			},
			"sync": func(t *rapid.T) {
				n := name(t)
				if errno := open(t, d, n).Sync(); errno != 0 {
					t.Fatal(errno)
				}
				m.change(n, change{size: -1})
				f := m.files[n]
				f.durable, f.changes = slices.Clone(f.data), nil
			},
			"sync directory": func(t *rapid.T) {
				f, _ := d.Open("/", Open{})
				if errno := f.Sync(); errno != 0 {
					t.Fatal(errno)
				}
				clear(m.maybe)
				clear(m.names)
				for n := range m.files {
					m.names[n] = true
				}
			},
			"remove": func(t *rapid.T) {
				n := name(t)
				if errno := d.Remove(n, false); (errno == 0) != (m.files[n] != nil) {
					t.Fatalf("remove: %d", errno)
				}
				delete(m.files, n)
				m.maybe[n] = true
			},
			"crash": func(t *rapid.T) {
				seed := rapid.Uint64().Draw(t, "seed")
				d.Crash(Plan{KeepAll: 0.2, KeepNone: 0.2, Subset: 0.5, Torn: 0.5, Garbage: 0.5, Names: true},
					rand.New(rand.NewPCG(seed, 0)))
				m.crashed(t, d)
			},
			"": func(t *rapid.T) { m.check(t, d) },
		})
	})
}

func open(t *rapid.T, d *Disk, name string) *File {
	f, errno := d.Open(name, Open{Create: true})
	if errno != 0 {
		t.Fatal(errno)
	}
	return f
}

// change applies a change to a file and creates the file if it does not exist.
func (m *model) change(name string, c change) {
	f := m.files[name]
	if f == nil {
		f = &modelFile{}
		m.files[name] = f
		m.maybe[name] = true
	}
	if c.size >= 0 {
		f.changes = append(f.changes, c)
		f.data = c.apply(slices.Clone(f.data))
	}
}

// check compares the disk with what a running program must see.
func (m *model) check(t *rapid.T, d *Disk) {
	var total int64
	for _, n := range []string{"a", "b", "c"} {
		f, errno := d.Open(n, Open{})
		want := m.files[n]
		if (errno == 0) != (want != nil) {
			t.Fatalf("%s: open says %d, want it there: %t", n, errno, want != nil)
		}
		if want == nil {
			continue
		}
		got := make([]byte, f.Info().Size)
		if _, errno := f.ReadAt(got, 0); errno != 0 || !bytes.Equal(got, want.data) {
			t.Fatalf("%s: a program reads other bytes than it wrote", n)
		}
		total += int64(len(got))
	}
	if d.Used() != total {
		t.Fatalf("%d bytes are used, want %d", d.Used(), total)
	}
}

// crashed checks the disk after a power loss and continues with its state.
func (m *model) crashed(t *rapid.T, d *Disk) {
	left := d.Durable()
	for _, n := range []string{"a", "b", "c"} {
		got, there := left[n]
		if !m.maybe[n] && there != m.names[n] {
			t.Fatalf("%s: there after the crash: %t, want %t", n, there, m.names[n])
		}
		if !m.maybe[n] && there {
			if err := m.files[n].legal(got); err != nil {
				t.Fatalf("%s: %v", n, err)
			}
		}
	}
	m.files, m.names, m.maybe = map[string]*modelFile{}, map[string]bool{}, map[string]bool{}
	for n, b := range left {
		m.files[n], m.names[n] = &modelFile{data: slices.Clone(b), durable: slices.Clone(b)}, true
	}
}

// legal checks each byte after a power loss. It may be synced, or written later, or 0 or missing
// because of a truncation, or random in a sector of a later write.
func (f *modelFile) legal(got []byte) error {
	sizes := map[int64]bool{int64(len(f.durable)): true}
	longest := int64(len(f.durable))
	for _, c := range f.changes {
		longest = max(longest, c.size, c.offset+int64(len(c.bytes)))
		sizes[c.size] = sizes[c.size] || c.bytes == nil
	}
	if len(f.changes) == 0 && !bytes.Equal(got, f.durable) {
		return fmt.Errorf("synced bytes are lost")
	}
	if int64(len(got)) > longest {
		return fmt.Errorf("%d bytes, more than were ever there", len(got))
	}
	for i, b := range got {
		if !f.legalAt(int64(i), b) {
			return fmt.Errorf("byte %d is %d, which was never there", i, b)
		}
	}
	return nil
}

func (f *modelFile) legalAt(at int64, b byte) bool {
	if at < int64(len(f.durable)) && f.durable[at] == b {
		return true
	}
	zero := at >= int64(len(f.durable))
	for _, c := range f.changes {
		switch {
		case c.bytes == nil:
			zero = true
		case at >= c.offset && at < c.offset+int64(len(c.bytes)):
			if c.bytes[at-c.offset] == b || at/SectorBytes > c.offset/SectorBytes {
				// garbage never in the first sector
				return true
			}
		default:
			zero = zero || at >= int64(len(f.durable))
		}
	}
	return zero && b == 0
}
