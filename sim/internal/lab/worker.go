package lab

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/atomicfile"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/vm"
)

// Files in the directory of a worker.
const (
	nodeFile   = "node.wasm"
	clientFile = "client.wasm"
)

// worker is a kvsim executable that was built with the same patch as the simulated programs. The
// simulator is patched too, because a real bug would also be in the code that the oracles share
// with the server. Each task runs in its own process, because a patched simulator may crash or
// hang.
type worker struct {
	executable string
	directory  *os.File // see patchedCache
}

// request is the standard input of a worker. Without a schedule, it only compiles the programs.
type request struct {
	Directory string // its name is the hash of the programs
	Task      Task
}

// message is one line of a worker's standard output. The last one has the outcome.
type message struct {
	Progress time.Duration    `json:",omitempty"`
	Failure  *cluster.Failure `json:",omitempty"`
	Outcome  *Outcome         `json:",omitempty"`
	Error    string           `json:",omitempty"`
}

// install builds the worker, and lets it compile the programs once for all tasks.
func (w *worker) install(ctx context.Context, c build.Config, built build.Programs) error {
	for name, program := range map[string][]byte{nodeFile: built.Node, clientFile: built.Client} {
		name = filepath.Join(w.directory.Name(), name)
		if _, err := os.Stat(name); err == nil {
			continue
		}
		if err := atomicfile.Write(name, program, 0o600); err != nil {
			return err
		}
	}
	if err := w.build(ctx, c); err != nil {
		return err
	}
	defer c.While(compiling)()
	if said, err := w.command(ctx, Task{}).CombinedOutput(); err != nil {
		return fmt.Errorf("kvsim does not start with the patch: %w\n%s", err, said)
	}
	return nil
}

// build builds the worker. It gives the executable a name that contains its hash, so that a later
// build cannot replace it while it is in use. The same file also keeps a stable name, "latest-...",
// so that the go command does not link it again if nothing has changed.
func (w *worker) build(ctx context.Context, c build.Config) error {
	info, _ := debug.ReadBuildInfo()
	latest := filepath.Join(w.directory.Name(), fmt.Sprintf("latest-%.8x", sha256.Sum256([]byte(c.Root+info.Path))))
	if err := build.Simulator(ctx, c, latest); err != nil {
		return err
	}
	program, err := os.ReadFile(latest)
	if err != nil {
		return err
	}
	w.executable = filepath.Join(w.directory.Name(), fmt.Sprintf("kvsim-%.8x", sha256.Sum256(program)))
	if err := os.Link(latest, w.executable); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

func (w *worker) command(ctx context.Context, t Task) *exec.Cmd {
	input, _ := json.Marshal(request{w.directory.Name(), t}) // cannot fail, because a request is plain data
	cmd := exec.CommandContext(ctx, w.executable, "worker")
	cmd.Stdin, cmd.Env = bytes.NewReader(input), append(os.Environ(), t.Env...)
	return cmd
}

func (w *worker) do(ctx context.Context, t Task) (Outcome, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	cmd := w.command(ctx, t)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	outcome, last := Outcome{Result: emptyResult(t.Schedule)}, message{}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		if last = follow(stdout, t, outcome.Result); last.Outcome != nil {
			outcome = *last.Outcome
		}
		stop()
		err = cmd.Wait()
		outcome.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	if last.Outcome == nil {
		outcome.Crash = strings.TrimSpace(fmt.Sprintf("the patched simulator ended early (%v) %.1000s",
			err, stderr.String()))
		outcome.Result.Undecided = outcome.Crash
	}
	if last.Error != "" {
		return outcome, errors.New(last.Error)
	}
	return outcome, nil
}

// follow reads messages up to the outcome, and adds failures to soFar. If there is no outcome, it
// returns an empty message.
func follow(r io.Reader, t Task, soFar *sim.Result) message {
	for decoder := json.NewDecoder(r); ; {
		var m message
		switch err := decoder.Decode(&m); {
		case err != nil:
			return message{}
		case m.Outcome != nil:
			return m
		case m.Failure != nil:
			soFar.Verdict, soFar.Failures = sim.Failed, append(soFar.Failures, *m.Failure)
			if t.FirstFailure {
				return message{Outcome: &Outcome{Result: soFar}}
			}
		case t.Progress != nil:
			t.Progress(m.Progress)
		}
	}
}

// Work implements the command "kvsim worker". It reads one task that a patched lab sends, and runs
// it.
func Work(ctx context.Context, engine NewEngine, stdin io.Reader, stdout io.Writer) error {
	var r request
	if err := json.NewDecoder(stdin).Decode(&r); err != nil {
		return fmt.Errorf("read the task: %w", err)
	}
	node, err1 := mapFile(filepath.Join(r.Directory, nodeFile))
	client, err2 := mapFile(filepath.Join(r.Directory, clientFile))
	if err := errors.Join(err1, err2, limitCPU(r.Task.CPULimit)); err != nil {
		return err
	}
	l, err := load(ctx, engine, vm.Options{Cache: r.Directory}, build.Programs{
		Node:   node,
		Client: client,
		Hash:   filepath.Base(r.Directory),
	})
	if err != nil || r.Task.Schedule == nil {
		return err
	}
	out := json.NewEncoder(stdout) // if nobody reads any more, SIGPIPE ends this process
	r.Task.Progress = func(now time.Duration) { _ = out.Encode(message{Progress: now}) }
	outcome, err := l.doHere(ctx, r.Task, func(f cluster.Failure) { _ = out.Encode(message{Failure: &f}) })
	last := message{Outcome: &outcome}
	if err != nil {
		last.Error = err.Error()
	}
	return out.Encode(last)
}

// mapFile maps a file into memory, so that each worker process does not need its own copy of the
// programs. The mapping lasts until the process exits.
func mapFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return syscall.Mmap(int(f.Fd()), 0, int(info.Size()), syscall.PROT_READ, syscall.MAP_PRIVATE)
}

// limitCPU makes the kernel end this process once it has used the given CPU time. Nothing else can
// interrupt an endless loop in a simulated program. A limit of 0 means no limit.
func limitCPU(limit time.Duration) error {
	if limit == 0 {
		return nil
	}
	seconds := uint64(limit/time.Second) + 1
	return syscall.Setrlimit(syscall.RLIMIT_CPU, &syscall.Rlimit{Cur: seconds, Max: seconds})
}
