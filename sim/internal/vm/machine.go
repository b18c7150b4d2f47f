package vm

import (
	"context"
	"errors"
	"fmt"
	"hash"
	"iter"
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vnet"
)

// Config describes a VM from its start to its crash or exit.
type Config struct {
	Number   int // identifies the VM in the trace
	Program  Program
	Args     []string // the first is the program's name
	Env      []string // NAME=value
	Disk     *disk.Disk
	Host     *vnet.Host
	Timeline *timeline.Timeline
	Clock    *Clock
	Trace    *Trace

	Random    *rand.Rand  // random numbers for the program
	Schedule  *rand.Rand  // chooses the next goroutine; nil: the order of Go's runtime
	Scheduled hash.Hash64 // if set, gets every choice

	// Output gets what the program writes to standard output (fd 1) and standard error (fd 2).
	Output func(fd int, p []byte)
	// Exited is called when the program ends without being killed. err is nil if the program exited
	// normally, whatever its exit code.
	Exited func(code int, err error)
	// DiskDelay returns how long a sync, read or write takes. Only the calling goroutine waits. nil
	// means no time.
	DiskDelay func(kind disk.Kind, path string, bytes int) time.Duration
	// Called, if set, is called at each system call.
	Called func(function string)
	// MemoryHash, if set, gets every byte of the memory when the program exits normally.
	MemoryHash hash.Hash
	// Counters, if set, gets the counters of the program when it exits or is killed.
	Counters Counters
}

// Machine is one running host. After a crash, Start creates a new one with the same disk.
type Machine struct {
	Config
	functions []function
	memory    Memory // as it was at the last system call
	kernel    kernel

	counterArrays []counterArray

	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool

	started  timeline.Time // start of the current time slice
	ran      time.Duration // CPU time used since then
	slowness float64       // factor for the CPU time of system calls
	late     func() time.Duration
	busy     int   // system calls since the program last waited
	wakeAt   int64 // value of the monotonic clock at which the wait ends

	newest     bool // see Unfair
	unfairness float64
	pickPolicy pickPolicy
	preferred  uint64

	// What the VM waits for. nil: it is running, or has used up its time slice.
	waiting  []subscription
	timer    *timeline.Event // ends the wait
	due      *timeline.Event // start of the next time slice
	dueAt    timeline.Time
	parked   bool
	paused   bool
	ended    bool
	killed   bool
	exitCode int
	halt     bool
	signal   uint32 // sent, but not yet delivered
}

// Reasons for the program to end.
var (
	errKilled = errors.New("vm: killed")
	errExit   = errors.New("vm: exit")
	errBusy   = fmt.Errorf("busy loop: %d system calls without waiting", maxBusyCalls)
)

// maxBusyCalls is the number of system calls without a wait after which a program is ended. A loop
// that only reads the clock would otherwise take hours of real time for one simulated minute.
const maxBusyCalls = 2_000_000

// slice is the CPU time that a VM can use before others get their turn.
const slice = time.Millisecond

// Start starts a VM. The program begins to run when the timeline continues.
func Start(ctx context.Context, c Config) *Machine {
	m := &Machine{Config: c, kernel: kernel{config: c}, functions: hostFunctions(), slowness: 1}
	m.kernel.fds.init()
	c.Host.Attach(m)
	m.resume, m.stop = iter.Pull(func(yield func(struct{}) bool) {
		m.yield = yield
		m.finish(c.Program.Run(ctx, m))
	})
	m.parked = true
	m.schedule(c.Timeline.Now())
	return m
}

func (m *Machine) finish(err error) {
	m.ended, m.memory = true, nil
	m.Timeline.Cancel(m.timer)
	m.Timeline.Cancel(m.due)
	if m.killed || m.Exited == nil {
		return
	}
	if errors.Is(err, errExit) || err == nil {
		err = nil
	} else if m.exitCode == 0 {
		m.exitCode = 2
	}
	code := m.exitCode
	m.Timeline.After(0, func() { m.Exited(code, err) })
}

// Now is the simulated time that the VM has reached. While it runs, this is ahead of the
// timeline.
func (m *Machine) Now() timeline.Time { return m.started.Add(m.ran) }

// enter adds the CPU time of a system call, and stops the VM if it must stop here.
func (m *Machine) enter(number uint32, cost time.Duration) {
	m.ran += time.Duration(float64(cost) * m.slowness)
	if m.Called != nil {
		m.Called(m.functions[number].name)
	}
	if m.halt && !m.parked {
		m.halt = false
		m.waiting = m.waiting[:0]
		m.schedule(m.Now())
		m.park()
	}
	if m.killed {
		m.abort(errKilled)
	}
	if m.busy++; m.busy > maxBusyCalls {
		m.abort(errBusy)
	}
}

// schedule makes the VM run at the given time, or as soon as its CPU is free.
func (m *Machine) schedule(at timeline.Time) {
	at = max(at, m.Now())
	if m.due != nil {
		if m.dueAt <= at {
			return
		}
		m.Timeline.Cancel(m.due)
	}
	m.dueAt = at
	m.due = m.Timeline.At(at, m.run)
}

// run starts one time slice.
func (m *Machine) run() {
	m.due = nil
	if m.ended || m.paused || !m.parked {
		return
	}
	m.Timeline.Cancel(m.timer)
	m.timer = nil
	m.started, m.ran, m.parked = m.Timeline.Now(), 0, false
	m.resume()
}

// park stops the VM until the next call of run.
func (m *Machine) park() {
	m.parked = true
	if !m.yield(struct{}{}) {
		m.killed = true
		m.abort(errKilled)
	}
}

// Wake makes a waiting VM check whether it can continue.
func (m *Machine) Wake() {
	if m.ended || m.paused || !m.parked || m.due != nil || !m.anyReady() {
		return
	}
	m.schedule(m.Timeline.Now())
}

// Kill ends the VM at once. The caller must also crash the disk and the network.
func (m *Machine) Kill() {
	if m.ended {
		return
	}
	m.killed = true
	m.stop()
	if !m.ended { // it has never run
		m.finish(nil)
	}
}

// Pause stops the VM as SIGSTOP does: its clocks keep running, and it still receives packets.
func (m *Machine) Pause() { m.paused = true }

// Resume ends a pause.
func (m *Machine) Resume() {
	if !m.paused {
		return
	}
	m.paused = false
	if m.parked && !m.ended {
		m.Timeline.Cancel(m.due)
		m.due = nil
		m.schedule(m.Timeline.Now())
	}
}

// Halt makes a running VM yield at the start of its next system call, so that other events can
// happen before it continues.
func (m *Machine) Halt() { m.halt = true }

// SetSlowness multiplies the CPU time of system calls by a factor.
func (m *Machine) SetSlowness(factor float64) { m.slowness = factor }

// SetLateness delays the timers of the VM. late is called for each timer and returns its delay. nil
// turns the delays off.
func (m *Machine) SetLateness(late func() time.Duration) { m.late = late }

// Paused reports whether the VM is stopped by Pause.
func (m *Machine) Paused() bool { return m.paused }

// Running reports whether the program is still running, or paused.
func (m *Machine) Running() bool { return !m.ended }

// MemoryBytes returns the size of the VM's memory. The memory of WebAssembly never shrinks, so this
// is the most that the program has used so far.
func (m *Machine) MemoryBytes() int { return len(m.memory) }

// HashMemory writes every byte of the VM's memory to h. It does nothing if the program has
// ended.
func (m *Machine) HashMemory(h hash.Hash) {
	if m.memory == nil || m.ended {
		return
	}
	h.Write(m.memory)
}
