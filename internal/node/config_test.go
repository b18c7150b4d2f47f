package node

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/controller"
)

func TestDevWithoutTuningTakesWrites(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		on := new(memnet.Network)
		d, err := OpenDev(t.Context(), DevConfig{
			Listen:  "127.0.0.1:8080",
			DataDir: memdir.New(t),
			Shards:  1,
			Nodes:   3,
			Limits:  Config{Network: on},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close(context.Background())
		kv, err := client.New(client.Config{
			Endpoints: []string{"http://127.0.0.1:8080"},
			Dial:      on.Dial,
		})
		if err != nil {
			t.Fatal(err)
		}
		defer kv.Close()
		if _, err := kv.Put(t.Context(), "a", nil); err != nil {
			t.Error(err)
		}
	})
}

func TestIncompleteConfigurationsAreRefused(t *testing.T) {
	t.Chdir(memdir.New(t))
	const address = "127.0.0.1:0"
	want := func(err error, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if !strings.Contains(fmt.Sprint(err), part) {
				t.Errorf("no word of %s: %v", part, err)
			}
		}
	}
	_, err := Open(t.Context(), Config{Listen: address, PeerListen: address})
	want(err, "--cluster", "--name", "--data", "--shards")
	_, err = OpenRouter(t.Context(), RouterConfig{Listen: address, Timing: Timing{LeaderWait: -1}})
	want(err, "--cluster", "--seeds", "leader-wait")
	_, err = OpenDev(t.Context(), DevConfig{
		Shards:       1,
		Nodes:        1,
		SlotFunction: 9,
		Tuning:       Tuning{HeartbeatTimeout: time.Second},
	})
	want(err, "--listen", "--data", "slot function", "DefaultTuning", "election-timeout")
	if written, _ := os.ReadDir("."); len(written) > 0 {
		t.Errorf("written: %v", written)
	}
}

func TestOnlyWindowsIsRefused(t *testing.T) {
	for goos, isRefused := range map[string]bool{"linux": false, "darwin": false, "wasip1": false, "windows": true} {
		if err := checkSystem(goos); (err != nil) != isRefused {
			t.Errorf("%s: %v", goos, err)
		}
	}
}

// Otherwise each large put blocks Raft while it is written to raft.db, and the leader changes.
func TestLargestValueFitsIntoTheDefaultJournal(t *testing.T) {
	for maxValueBytes, want := range map[int64]uint64{0: 64 << 20, 4 << 20: 64 << 20, 16 << 20: 256 << 20} {
		cfg := Config{MaxValueBytes: maxValueBytes, Tuning: controller.DefaultTuning()}
		if got := cfg.withDefaults().Tuning.JournalBytes; got != want {
			t.Errorf("values of %d bytes: the journal has %d bytes, want %d", maxValueBytes, got, want)
		}
		cfg.Tuning.JournalBytes = 1 << 20
		if got := cfg.withDefaults().Tuning.JournalBytes; got != 1<<20 {
			t.Errorf("a journal of 1 MiB was configured, and it has %d bytes", got)
		}
	}
}
