package build

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/atomicfile"
	"github.com/kvorum/kvorum/internal/testkit/wasmbuild/wasm"
	"github.com/kvorum/kvorum/sim/internal/coverage"
)

// Config says what to build. Only Root is needed.
type Config struct {
	Root    string                           // directory of the module's go.mod
	Work    string                           // as wasm.Config.Work
	Patches []wasm.Patch                     // patches of dependencies
	Overlay map[string]string                // other source files of the module to replace
	Say     func(format string, args ...any) // progress; nil: none
}

// Programs are the compiled programs for the simulation.
type Programs struct {
	Node, Client []byte
	Hash         string // SHA-256 of both in hexadecimal
	// Blocks has, for each source file, the blocks of statements that its coverage counters belong
	// to.
	Blocks map[string][]coverage.Block
}

// These are the main packages of the two simulated programs.
const (
	node   = "./cmd/kvorum"
	client = "./sim/internal/guest"
)

// Packages lists the main packages of both programs, as arguments for go build.
func Packages() []string { return []string{node, client} }

// All builds both programs. Unchanged packages come from the cache of the go command.
func All(ctx context.Context, c Config) (Programs, error) {
	overlay, blocks, err := c.instrument(ctx)
	if err != nil {
		return Programs{}, err
	}
	sum := sha256.New()
	one := func(pkg string) ([]byte, error) {
		defer c.While("building %s for the simulation (the first time takes a minute)", pkg)()
		b, err := program(ctx, c, overlay, pkg)
		sum.Write(b)
		return b, err
	}
	p := Programs{Blocks: blocks}
	if p.Node, err = one(node); err != nil {
		return Programs{}, err
	}
	if p.Client, err = one(client); err != nil {
		return Programs{}, err
	}
	p.Hash = hex.EncodeToString(sum.Sum(nil))
	return p, nil
}

// Config.While reports first after firstReport, and then every reportInterval.
const (
	firstReport    = time.Second
	reportInterval = 5 * time.Second
)

// While prints a progress message periodically until done is called. Another goroutine formats the
// arguments anew for each message.
func (c Config) While(format string, args ...any) (done func()) {
	if c.Say == nil {
		return func() {}
	}
	began, stop := time.Now(), make(chan struct{})
	go func() {
		for wait := firstReport; ; wait = reportInterval {
			select {
			case <-stop:
				return
			case <-time.After(wait):
				c.Say("%5.0f s  %s", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
			}
		}
	}()
	return func() { stop <- struct{}{} }
}

// edit replaces one piece of a toolchain file.
type edit struct{ old, new string }

func toolchainEdits() map[string][]edit {
	return map[string][]edit{
		"runtime/proc.go": {
			{
				"func runqget(pp *p) (gp *g, inheritTime bool) {",
				pickImport + "func runqget(pp *p) (gp *g, inheritTime bool) {",
			},
			{
				"\t\tgp := pp.runq[h%uint32(len(pp.runq))].ptr()\n\t\tif atomic.CasRel(&pp.runqhead, h, " +
					"h+1) { // cas-release, commits consume\n\t\t\treturn gp, false",
				pickUse + "\t\tgp := pp.runq[h%uint32(len(pp.runq))].ptr()\n\t\tif atomic.CasRel(&pp.runqhead, h, " +
					"h+1) { // cas-release, commits consume\n\t\t\treturn gp, false",
			},
		},
		"runtime/sigqueue.go": {
			{"func signal_recv() uint32 {", signalImport + "func signal_recv() uint32 {"},
			{"\t\t\t\t\tnotetsleepg(&sig.note, -1)\n", "\t\t\t\t\treturn kvsimAwaitSignal()\n"},
		},
		"syscall/fs_wasip1.go": {
			{"func Fsync(fd int) error {\n", diskImport + "func Fsync(fd int) error {\n\tdiskSync(fd)\n"},
			again("fd_read(int32(fd), makeIOVec(b), 1, &nread)", "nread"),
			again("fd_pread(int32(fd), makeIOVec(b), 1, filesize(offset), &nread)", "nread"),
			again("fd_write(int32(fd), makeIOVec(b), 1, &nwritten)", "nwritten"),
			again("fd_pwrite(int32(fd), makeIOVec(b), 1, filesize(offset), &nwritten)", "nwritten"),
		},
	}
}

// again returns an edit that lets the simulator delay a read or write. If the simulator answers the
// call with EBUSY, the byte count holds a delay in microseconds. The goroutine sleeps for that
// long, and then repeats the call with the bit diskWaited set in the descriptor.
//
// This way, calls without a delay and calls on sockets cost only one extra comparison. Asking the
// simulator for a delay before each call would be slower.
func again(call, count string) edit {
	old := "\terrno := " + call + "\n"
	return edit{old, old + "\tif errno == EBUSY {\n\t\tkvsimSleep(int64(" + count + ") * 1000)\n\t\terrno = " +
		strings.Replace(call, "int32(fd)", "int32(fd)|diskWaited", 1) + "\n\t}\n"}
}

const pickImport = `//go:wasmimport kvsim pick
//go:noescape
func kvsimPick(n uint32) uint32

`

const pickUse = `		if n := t - h; n > 1 { // exchange the head with a queued goroutine of the host's choice
			size := uint32(len(pp.runq))
			chosen := (h + kvsimPick(n)) % size
			pp.runq[h%size], pp.runq[chosen] = pp.runq[chosen], pp.runq[h%size]
		}
`

const signalImport = `//go:wasmimport kvsim signal
//go:noescape
func kvsimSignal() uint32

// kvsimAwaitSignal waits until the host sends a signal and returns it. As it stands, wasip1 has
// none (the tables of signals are empty), and spins while it waits.
func kvsimAwaitSignal() uint32 {
	for {
		if s := kvsimSignal(); s != 0 {
			sig.state.Store(sigIdle)
			return s
		}
		timeSleep(100 * 1000 * 1000)
	}
}

`

const diskImport = `//go:wasmimport kvsim sync_begin
//go:noescape
func kvsimSyncBegin(fd int32) int64

//go:linkname kvsimSleep time.Sleep
func kvsimSleep(ns int64)

// diskWaited marks the descriptor of a call that has waited as long as the host wanted (see
// sim/internal/vm).
const diskWaited = 1 << 30

// diskSync lets the other goroutines run while the medium works.
func diskSync(fd int) {
	if wait := kvsimSyncBegin(int32(fd)); wait > 0 {
		kvsimSleep(wait)
	}
}

`

// toolchain writes edited copies of the toolchain's source files. It returns an overlay that maps
// each original path to its copy.
func (c Config) toolchain(ctx context.Context) (map[string]string, error) {
	command := exec.CommandContext(ctx, "go", "env", "GOROOT")
	command.Dir = c.Root
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("find the toolchain: %w", err)
	}
	goroot := strings.TrimSpace(string(out))
	work, err := c.work()
	if err != nil {
		return nil, err
	}
	overlay := map[string]string{}
	for name, edits := range toolchainEdits() {
		original := filepath.Join(goroot, "src", filepath.FromSlash(name))
		b, err := os.ReadFile(original)
		if err != nil {
			return nil, fmt.Errorf("read the toolchain's source: %w", err)
		}
		text := string(b)
		for _, e := range edits {
			if n := strings.Count(text, e.old); n != 1 {
				return nil, fmt.Errorf("%s: the text to change is there %d times, want once: "+
					"the toolchain is not the pinned one; write the overlay of sim/internal/build anew", name, n)
			}
			text = strings.Replace(text, e.old, e.new, 1)
		}
		sum := sha256.Sum256([]byte(text))
		changed := filepath.Join(work, "toolchain-"+hex.EncodeToString(sum[:8]), filepath.Base(name))
		if err := writeOnce(changed, text); err != nil {
			return nil, err
		}
		overlay[original] = changed
	}
	return overlay, nil
}

// work returns c.Work, or the default work directory if c.Work is empty.
func (c Config) work() (string, error) {
	if c.Work != "" {
		return c.Work, nil
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("no cache directory: %w", err)
	}
	return filepath.Join(cache, "kvorum", "wasmbuild"), nil
}

// writeOnce writes the file unless it already exists. An existing file has the right content,
// because the path contains a hash of the content.
func writeOnce(name, text string) error {
	if _, err := os.Stat(name); err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return fmt.Errorf("write the changed source: %w", err)
	}
	if err := atomicfile.Write(name, []byte(text), 0o600); err != nil {
		return fmt.Errorf("write the changed source: %w", err)
	}
	return nil
}
