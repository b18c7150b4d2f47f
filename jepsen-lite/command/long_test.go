//go:build integration && nightly

package command

import (
	"os"
	"testing"
)

func TestProcessesPassManyFaults(t *testing.T) {
	code, l, _ := runTrialWith(t, "--time", "150s", "--through", "haproxy", "--nemesis",
		"kill-leader,pause-leader,mix-pause-kill,mix-reload-kill,partition-leader,partition-deaf,link-loss,"+
			"disk-power-cut-all,disk-eio,disk-eio-read,mix-stall-cut")
	if code != exitLinearizable {
		t.Errorf("code %d, %s", code, l.Verdict)
	}
}

// TestContainersPassManyFaults uses the whole Dockerfile.
func TestContainersPassManyFaults(t *testing.T) {
	code, l, _ := runTrialWith(t, "--time", "2m", "--target", "compose", "--nemesis",
		"kill-leader,pause-leader,slow-leader,partition-leader,partition-deaf,link-loss,unplug-leader,proxy-reload,"+
			"router-kill,grow-split")
	if code != exitLinearizable {
		t.Errorf("code %d, %s", code, l.Verdict)
	}
	wantNoContainers(t, os.Getpid())
}
