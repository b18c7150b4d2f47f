package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/internal/cli"
)

type lockCmd struct {
	Name       string         `arg:"" help:"The lock. The key of x is lock:x, that of app:x is app:lock:x."`
	Command    []string       `arg:"" type:"words" help:"What to run while this program has the lock: a command and its arguments, after --."`
	TTL        time.Duration  `name:"ttl" default:"15s" help:"How long the lock stays taken if this machine dies (default ${default})."`
	Wait       *time.Duration `placeholder:"DURATION" help:"Give up if somebody else holds the lock for this long; 0s: at once. Without it, wait until it is free."`
	connection `embed:""`
}

// Help is shown by 'kvorum lock --help'.
func (*lockCmd) Help() string {
	return `The exit code is that of the command, or 4 if somebody else has the lock. If the lock is lost, because
the cluster cannot be reached, the command gets SIGTERM and soon after SIGKILL, and the exit code is 1.
KVORUM_LOCK_TOKEN is a number that is higher than those of all earlier holders. KVORUM_LOCK_CONDITION is a
comparison for transactions ('kvorum txn') that holds as long as this command has the lock.

Waiters get the lock in order of arrival. On Linux it is held until the child processes of the command have ended, too,
and they are killed if this program is killed.

    kvorum lock backup -- tar -cf /backup/home.tar /home
    kvorum lock backup --wait 0s -- tar -cf /backup/home.tar /home`
}

// Run runs the command under the lock.
func (c *lockCmd) Run(p *program) error {
	if c.Name == "" { // usually a shell variable that was never set
		return cli.Usagef("the name of the lock is empty")
	}
	if c.TTL < lock.MinTTL {
		return cli.Usagef("--ttl %s is too short: write at least %s", c.TTL, lock.MinTTL)
	}
	if _, err := exec.LookPath(c.Command[0]); err != nil {
		return err
	}
	kv, err := c.open(c.longRunning)
	if err != nil {
		return err
	}
	defer kv.Close()
	held, err := c.acquire(p.ctx, kv)
	if err != nil {
		return err
	}
	result := c.execute(p, held)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(p.ctx), c.Timeout)
	defer cancel()
	if err := held.Release(ctx); err != nil {
		fmt.Fprintf(p.stderr, "kvorum: the lock will be free in %s at the latest: %s\n", c.TTL, oneLine(err))
	}
	return result
}

func (c *lockCmd) acquire(ctx context.Context, kv *client.Client) (*lock.Lock, error) {
	host, _ := os.Hostname() // only used to tell people who holds the lock
	options := lock.Options{TTL: c.TTL, Value: fmt.Sprintf("process %d on %s", os.Getpid(), host)}
	if c.Wait == nil {
		return lock.Acquire(ctx, kv, c.Name, options)
	}
	if *c.Wait == 0 {
		return lock.TryAcquire(ctx, kv, c.Name, options)
	}
	// --wait may be shorter than one request takes. So the first attempt gets at least --timeout,
	// like any other operation.
	end := time.Now().Add(*c.Wait)
	trying, cancel := context.WithTimeout(ctx, max(*c.Wait, c.Timeout))
	defer cancel()
	held, refused := lock.TryAcquire(trying, kv, c.Name, options)
	if !errors.Is(refused, lock.ErrHeld) {
		return held, refused
	}
	waiting, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	held, err := lock.Acquire(waiting, kv, c.Name, options)
	if err != nil && !errors.Is(err, lock.ErrHeld) && !time.Now().Before(end) {
		return nil, refused
	}
	return held, err
}

var errLockLost = errors.New("the lock was lost, so the command was ended")

// execute starts the command, and returns when the lock is no longer needed.
func (c *lockCmd) execute(p *program, held *lock.Lock) error {
	signals := make(chan os.Signal, 16)
	terminal := isTerminal(p.stdin) || onTerminal([]io.Writer{p.stdout, p.stderr})
	signal.Notify(signals, passedSignals(terminal && !hasOwnGroup)...)
	defer signal.Stop(signals)
	if err := p.ctx.Err(); err != nil {
		return fmt.Errorf("interrupted before the command began: %w", err)
	}
	cmd := exec.Command(c.Command[0], c.Command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = p.stdin, p.stdout, p.stderr
	condition, err := json.Marshal(held.Condition())
	if err != nil {
		return err
	}
	cmd.Env = append(os.Environ(), fmt.Sprint("KVORUM_LOCK_TOKEN=", held.Token()),
		fmt.Sprintf("KVORUM_LOCK_CONDITION=%s", condition))
	group, err := startGroup(cmd)
	if err != nil {
		return err
	}
	defer group.close()
	return c.supervise(group, signals, held.Lost())
}

// groupInterval is the time between two checks for child processes that have outlived the command.
// The system reports only the end of the command itself.
const groupInterval = 50 * time.Millisecond

// supervise returns when the command and all processes in its group have ended. It passes signals
// on, and ends these processes if the lock is lost.
func (c *lockCmd) supervise(group *processGroup, signals <-chan os.Signal, lost <-chan struct{}) error {
	ended := make(chan error, 1)
	go func() { ended <- group.wait() }()
	var result error
	var kill, check <-chan time.Time
	for running := true; running || group.runs(); {
		if !running {
			check = time.After(groupInterval)
		}
		select {
		case err := <-ended:
			running, result = false, cmp.Or(result, commandResult(err))
		case <-check:
		case received := <-signals:
			if running && !asksToEnd(received) {
				_ = group.cmd.Process.Signal(received) // an error means that the process has just exited
			} else {
				group.signal(received.(syscall.Signal))
			}
		case <-lost:
			lost, result = nil, errLockLost
			group.signal(syscall.SIGTERM)
			kill = time.After(c.TTL / 20) // another process can get the lock after a tenth of the TTL
		case <-kill:
			group.signal(syscall.SIGKILL)
		}
	}
	return result
}

// asksToEnd reports whether a signal asks for termination, and so should also go to the command's
// child processes. Other signals, such as SIGHUP, often tell the command to reload something, and
// would kill children that do not expect them.
func asksToEnd(s os.Signal) bool {
	return s == syscall.SIGTERM || s == syscall.SIGINT || s == syscall.SIGQUIT
}

// commandResult converts the command's result into the exit code of this program. If a signal
// killed the command, the exit code is 128 plus the signal number, as in shells.
func commandResult(err error) error {
	var failed *exec.ExitError
	if !errors.As(err, &failed) {
		return err
	}
	if status, ok := failed.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return cli.ExitError{Code: 128 + int(status.Signal())}
	}
	return cli.ExitError{Code: failed.ExitCode()}
}

// outlivesInterrupt reports whether a command may keep running for any time after an interrupt.
// This is true for 'kvorum lock', which waits for its child command.
func outlivesInterrupt(command *kong.Context) bool {
	return command.Selected() != nil && command.Selected().Name == "lock"
}
