//go:build integration

package main

import (
	"context"
	"strings"
	"testing"
	"time"
)

// TestClusterGrowsAndShrinks runs the commands that change a cluster against a real one.
func TestClusterGrowsAndShrinks(t *testing.T) {
	t.Parallel()
	const anyCode = -1
	dev := startDev(t, "--nodes=4", "--shards=1")
	do := func(code int, command string, parts ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		stdout, stderr, got := kvorumIn(ctx, "", append(strings.Fields(command), "--endpoint", dev.url)...)
		if got != code && code != anyCode {
			t.Fatalf("%s: exit code %d, want %d\n%s%s", command, got, code, stdout, stderr)
		}
		for _, part := range parts {
			if !strings.Contains(stdout+stderr, part) {
				t.Errorf("%s: %s%s\ndoes not contain %q", command, stdout, stderr, part)
			}
		}
	}
	do(exitOK, "put user:a Ada")
	do(exitOK, "cluster rebalance --dry-run", "Nothing will move.")
	do(exitUsage, "cluster split", "which shard?")
	do(exitUsage, "cluster split 1 --all", "which shard?")
	do(exitFailed, "cluster split 7", "404", "there is no shard 7")
	do(exitOK, "cluster split --all", "shard 0 splits: 128 slots for the new shard 1", "finished after",
		"writes to these keys waited")
	do(exitFailed, "cluster split --largest", "shard 1 by size would not help", `one key that ends with "a"`) // 97 % 2
	do(exitOK, "put other:a Ada")
	do(exitOK, "cluster split --largest", "shard 1 splits: 0.")
	do(anyCode, "cluster status", "cluster dev: 4 nodes, 3 shards")
	do(exitOK, "cluster upgrade-check", "MAY BE STOPPED", "n4")
	do(exitOK, "cluster upgrade-check n4", "node n4 may be stopped")
	do(exitFailed, "cluster upgrade-check n9", "there is no node n9")
	do(exitOK, "cluster rebalance") // some replicas may have moved to n4 already
	do(exitOK, "cluster drain n4", "node n4 is drained", "cluster remove n4")
	do(anyCode, "cluster status", "node n4 is drained") // the slot table may still list a replica there
	do(exitFailed, "cluster drain n3", "409", "there is no other node")
	do(exitOK, "cluster drain n4 --cancel", "gets replicas again")
	do(exitOK, "cluster remove n4", "Done: node n4 is removed")
	do(exitOK, "get user:a", "Ada")
}
