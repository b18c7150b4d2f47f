//go:build integration

package netns

import (
	"os/exec"
	"syscall"
	"testing"
)

// TestProbesKeepTheirThread checks that Reaches ends no thread. The kernel would then kill the
// processes that this thread started and that are set to die with their parent.
func TestProbesKeepTheirThread(t *testing.T) {
	ctx, n := connected(t, "a", "b")
	var sleepers []*exec.Cmd
	for range 8 { // several processes, so that several threads start them
		cmd := exec.Command("sleep", "60")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		check(t, cmd.Start())
		sleepers = append(sleepers, cmd)
		wantReach(ctx, t, n)
	}
	for _, cmd := range sleepers {
		// not SIGKILL, which the kernel would send if the thread had ended
		check(t, cmd.Process.Signal(syscall.SIGTERM))
		if err := cmd.Wait(); err == nil || err.Error() != "signal: terminated" {
			t.Errorf("it ended: %v", err)
		}
	}
}
