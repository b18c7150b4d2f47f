//go:build integration

package jepsenlite

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// wrongMaps returns slot maps that are wrong for a cluster with three equal shards.
func wrongMaps() map[string]func(slot int) string {
	return map[string]func(slot int) string{
		"rotated by one": func(slot int) string { return fmt.Sprintf("s%d:1", (slot+1)%3) },
		// From a cluster with two shards.
		"stale": func(slot int) string { return fmt.Sprintf("s%d:1", slot%2) },
		"every other row": func(slot int) string {
			if slot%2 == 0 {
				return ""
			}
			return fmt.Sprintf("s%d:1", slot%3)
		},
		"unknown shard": func(int) string { return "s9:7" },
		"nonsense":      func(slot int) string { return []string{"x", ":", "s:", "1", "s0:1:r"}[slot%5] },
		"empty":         func(int) string { return "" },
	}
}

// repliesAreRightWithWrongMaps puts wrong slot maps into HAProxy while no router runs that would
// correct them. Every reply must still be correct. Then a router starts and must correct the last
// map.
func repliesAreRightWithWrongMaps(ctx context.Context, t *testing.T, p *haproxyCluster) {
	_, err := p.r.Terminate(ctx)
	check(t, err)
	var lists [][]routingCheck
	for b := range 256 {
		raw := fmt.Sprintf("m%%%02X", b)
		life := checksOfKey(raw, "m"+string([]byte{byte(b)}))
		lists = append(lists, []routingCheck{life[0], life[1], life[4]}) // PUT, GET, DELETE
	}
	// This map is the last one because it uses all backends. The connections of each backend are
	// checked while it is in use.
	const last = "rotated by one"
	all := wrongMaps()
	for _, name := range append(slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		return name == last
	}), last) {
		row := all[name]
		setMap(ctx, t, p.h, row)
		run := p.newRoutingRun(ctx, t, strings.ReplaceAll(name, " ", "-"), row)
		run.all(t, p.h.Front.API, lists)
		run.judge(ctx, t, p.h) // HAProxy did go by this map
		t.Logf("map %s: %d requests, %d wrong answers", name, run.n.Load(), run.wrong.Load())
	}
	onlyRepeatableRequestsReuseConnections(ctx, t, p.h)
	check(t, p.r.Start())
	check(t, cluster.WaitFor(ctx, "the router to repair the map", func(ctx context.Context) error {
		return checkMap(ctx, p.h)
	}))
}

// expectedRow returns the row of a slot in a new cluster with three shards: shard and epoch.
func expectedRow(slot int) string { return fmt.Sprintf("s%d:1", slot%3) }

// mapIsInUse checks that HAProxy lists the map file as one that it uses, with all rows. Function
// judge checks in the log that HAProxy also follows them.
func mapIsInUse(ctx context.Context, t *testing.T, h *cluster.HAProxy) {
	list, err := h.Ask(ctx, "show map", "")
	check(t, err)
	if !strings.Contains(list, "("+process.SlotMap+") pattern loaded from file '"+process.SlotMap+"' used by map") {
		t.Errorf("show map does not list %s: %s", process.SlotMap, list)
	}
	check(t, checkMap(ctx, h))
}

func checkMap(ctx context.Context, h *cluster.HAProxy) error {
	text, err := h.Ask(ctx, "show map "+process.SlotMap, "")
	if err != nil {
		return err
	}
	for slot := range 256 {
		if !strings.Contains(text, fmt.Sprintf(" %d %s\n", slot, expectedRow(slot))) {
			return fmt.Errorf("the row of slot %d is missing in %.100s", slot, text)
		}
	}
	// Each shard has a leader, three replicas, and their number. One row names the cluster.
	if rows := strings.Count(strings.TrimSpace(text), "\n") + 1; rows != 256+3*5+1 {
		return fmt.Errorf("%d rows, want %d", rows, 256+3*5+1)
	}
	return nil
}

// setMap replaces the slots in HAProxy's map, and keeps the shards. It leaves out empty rows.
func setMap(ctx context.Context, t *testing.T, h *cluster.HAProxy, row func(slot int) string) {
	t.Helper()
	now, err := h.Ask(ctx, "show map "+process.SlotMap, "")
	check(t, err)
	reply, err := h.Ask(ctx, "prepare map "+process.SlotMap, "")
	check(t, err)
	version := strings.TrimPrefix(strings.TrimSpace(reply), "New version created: ")
	var rows bytes.Buffer
	for line := range strings.Lines(now) { // "0x7f... s1/leader server2"
		if _, text, _ := strings.Cut(line, " "); strings.HasPrefix(text, "s") {
			rows.WriteString(text)
		}
	}
	for slot := range 256 {
		if text := row(slot); text != "" {
			fmt.Fprintf(&rows, "%d %s\n", slot, text)
		}
	}
	for _, step := range []struct{ line, payload string }{
		{"add map @" + version + " " + process.SlotMap, rows.String()},
		{"commit map @" + version + " " + process.SlotMap, ""},
	} {
		reply, err := h.Ask(ctx, step.line, step.payload)
		check(t, err)
		if strings.TrimSpace(reply) != "" {
			t.Fatalf("%s: %s", step.line, reply)
		}
	}
}

// onlyRepeatableRequestsReuseConnections checks that no backend for other writes keeps a connection
// for the next request. This includes the backend for slots without a row.
func onlyRepeatableRequestsReuseConnections(ctx context.Context, t *testing.T, h *cluster.HAProxy) {
	t.Helper()
	_, err := h.Front.Do(ctx, http.MethodPut, "/v1/kv/reused", []byte("v"), wire.HeaderIdempotencyKey, "reused")
	check(t, err)
	text, err := h.Ask(ctx, "show servers conn", "")
	check(t, err)
	var column int
	kept := map[string]int{} // by backend
	for line := range strings.Lines(text) {
		fields := strings.Fields(strings.TrimPrefix(line, "#"))
		if strings.HasPrefix(line, "#") {
			column = slices.Index(fields, "idle_cur")
			continue
		}
		if len(fields) > column && column > 0 {
			backend, _, _ := strings.Cut(fields[0], "/")
			idle, err := strconv.Atoi(fields[column])
			check(t, err)
			kept[backend] += idle
		}
	}
	for backend, idle := range kept {
		if reuses := backend == "reads" || backend == "repeatable"; reuses != (idle > 0) {
			t.Errorf("HAProxy keeps %d idle connections of %s", idle, backend)
		}
	}
	if len(kept) != 5 {
		t.Errorf("show servers conn lists %v", kept)
	}
}
