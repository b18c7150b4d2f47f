package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/process"
)

// Build compiles cmd/kvorum into dir and returns the path of the program. With race, it includes
// the race detector.
func Build(ctx context.Context, dir string, race bool) (string, error) {
	if race {
		return build(ctx, dir, "-race")
	}
	return build(ctx, dir, "-ldflags=-w") // links faster without data for debuggers
}

// BuildStatic is like Build, but the program needs no shared libraries, so that it runs in an empty
// container. It needs Linux and a C compiler. CGO_ENABLED=0 would need neither, but would compile
// most packages a second time.
func BuildStatic(ctx context.Context, dir string) (string, error) {
	return build(ctx, dir, "-ldflags=-s -w -linkmode=external -extldflags=-static")
}

func build(ctx context.Context, dir string, flags ...string) (string, error) {
	program := filepath.Join(dir, "kvorum")
	arguments := append([]string{"build", "-o", program}, flags...)
	cmd := command(ctx, "go", append(arguments, "github.com/kvorum/kvorum/cmd/kvorum")...)
	work, err := os.MkdirTemp("", "kvorum-build-") // an interrupted go command leaves its files
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(work)
	cmd.Env = append(os.Environ(), "GOTMPDIR="+work)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build kvorum: %w\n%s", err, out)
	}
	return program, nil
}

// command is like exec.CommandContext, but canceling ctx also terminates the descendants of the
// program. It does not use a process group for this, because sudo cannot ask for a password in a
// background process group.
func command(ctx context.Context, program string, arguments ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, arguments...)
	cmd.WaitDelay = 2 * time.Second
	cmd.Cancel = func() error {
		others := process.Descendants(cmd.Process.Pid)
		err := cmd.Process.Signal(syscall.SIGTERM) // lets scripts remove their temporary files
		for _, pid := range others {
			_ = syscall.Kill(pid, syscall.SIGTERM) // fails if it has ended
		}
		return err
	}
	return cmd
}
