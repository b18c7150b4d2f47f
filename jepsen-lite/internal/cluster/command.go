package cluster

import (
	"context"
	"os/exec"
	"syscall"
	"time"
)

// command is like exec.CommandContext, but the end of ctx also ends the processes that the program
// has started. It makes no process group for that, because sudo could not ask for a password there.
func command(ctx context.Context, program string, arguments ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, arguments...)
	cmd.WaitDelay = 2 * time.Second
	cmd.Cancel = func() error {
		others := descendants(cmd.Process.Pid)
		err := cmd.Process.Signal(syscall.SIGTERM) // lets scripts remove their temporary files
		for _, pid := range others {
			_ = syscall.Kill(pid, syscall.SIGTERM) // fails if it has ended
		}
		return err
	}
	return cmd
}
