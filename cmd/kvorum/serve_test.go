package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/store"
)

// parseServe returns the command that kong parsed from args.
func parseServe(t *testing.T, args ...string) *serveCmd {
	t.Helper()
	var c commands
	parser := quietParser(t, &c)
	if _, err := parser.Parse(append([]string{"serve"}, args...)); err != nil {
		t.Fatal(err)
	}
	return &c.Serve
}

// TestFlagsReachTheNodesConfiguration checks that flags, environment and file end up in the node's
// configuration.
func TestFlagsReachTheNodesConfiguration(t *testing.T) {
	file := filepath.Join(t.TempDir(), "kvorum.yaml")
	yaml := "cluster: prod\njoin: [a:1, b:2]\nsnapshot_threshold: 50\nmemory-quota: 2GiB\nheartbeat-timeout: 500ms\n" +
		"leader-lease-timeout: 500ms\n"
	if err := os.WriteFile(file, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KVORUM_SHARDS", "2")
	t.Setenv("KVORUM_TRAILING_LOGS", "99")
	t.Setenv("KVORUM_SNAPSHOT_THRESHOLD", "60")
	c := parseServe(t, "--config", file, "--name=n1", "--data=/d", "--slot-function=hash", "--zone=rack1",
		"--replace-after=1m", "--advertise-peer=kv1:7080", "--max-value-bytes=2MiB", "--idempotency-bytes=32MiB",
		"--drain-time=3s", "--leader-wait=4s", "--split-bytes=1GiB", "--http-idle-timeout=5m")
	config, err := c.config()
	if err != nil {
		t.Fatal(err)
	}
	if config.Cluster != "prod" || config.Node != "n1" || config.ShardCount != 2 || config.SlotFunction != store.Hash ||
		config.DataDir != "/d" {
		t.Errorf("identity: %+v", config)
	}
	if strings.Join(config.Join, " ") != "a:1 b:2" || config.Zone != "rack1" || config.ReplaceAfter != time.Minute ||
		config.AdvertisePeer != "kv1:7080" {
		t.Errorf("joins %q: %+v", config.Join, config)
	}
	if config.MaxValueBytes != 2<<20 || config.MemoryQuota != 2<<30 || config.IdempotencyBytes != 32<<20 ||
		config.DrainTime != 3*time.Second || config.RequestTimeout != 10*time.Second {
		t.Errorf("limits: %+v", config)
	}
	splits := config.Splits
	if splits.Bytes != 1<<30 || splits.Load != node.DefaultSplitLoad || splits.After != node.DefaultSplitAfter {
		t.Errorf("splits: %+v", splits)
	}
	if timing := config.Timing; timing.LeaderWait != 4*time.Second || timing.IdleTimeout != 5*time.Minute ||
		timing.ReadAttempt != 3*time.Second {
		t.Errorf("timing: %+v", timing)
	}
	if tuning := config.Tuning; tuning.HeartbeatTimeout != 500*time.Millisecond || tuning.TrailingLogs != 99 ||
		tuning.SnapshotThreshold != 60 || tuning.BatchOperations != 512 {
		t.Errorf("tuning: %+v", tuning)
	}
}

// TestLaterEndpointsReplaceEarlierOnes checks that a list on the command line replaces the list
// from the environment or file.
func TestLaterEndpointsReplaceEarlierOnes(t *testing.T) {
	t.Setenv("KVORUM_ENDPOINT", "a:1,b:2")
	for args, want := range map[string]string{
		"get k":                               "a:1 b:2",
		"get k --endpoint c:3":                "c:3",
		"get k --endpoint c:3 --endpoint d:4": "c:3 d:4",
	} {
		var c commands
		parser := quietParser(t, &c)
		if _, err := parser.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(c.Get.Endpoint, " "); got != want {
			t.Errorf("%q: %q, want %q", args, got, want)
		}
	}
}

// TestNodesAreNamedAfterTheirMachine checks the default of --name.
func TestNodesAreNamedAfterTheirMachine(t *testing.T) {
	machine, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if config, err := parseServe(t, "--data=/d").config(); err != nil || config.Node != machine {
		t.Errorf("node %q, want %q: %v", config.Node, machine, err)
	}
}
