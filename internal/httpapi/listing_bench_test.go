package httpapi_test

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
	"github.com/kvorum/kvorum/store"
)

const benchmarkKeys = 1_000_000

func eventKey(i int) string { return fmt.Sprintf("event/%02d/%07d", i*100/benchmarkKeys, i) }

// BenchmarkLatestTen reports medians of linearizable requests at one of three nodes. They take
// turns, so that other load on the machine slows them alike. The goal: with three shards, the
// latest ten of a million keys take at most five times a get.
func BenchmarkLatestTen(b *testing.B) {
	for _, layout := range []node.Config{
		{ShardCount: 3, SlotFunction: store.LastByte},
		{ShardCount: 3, SlotFunction: store.Hash},
		{ShardCount: 12, SlotFunction: store.LastByte},
	} {
		b.Run(fmt.Sprintf("%v-%d", layout.SlotFunction, layout.ShardCount), func(b *testing.B) {
			base, times := startWithEvents(b, layout), map[string][]time.Duration{}
			measure := func(name, path, want string) {
				began := time.Now()
				r, err := new(cluster).try(request{method: "GET", base: base, path: path})
				times[name] = append(times[name], time.Since(began))
				if err != nil || r.status != http.StatusOK || !bytes.Contains(r.body, []byte(want)) {
					b.Fatalf("%s: %v, %s", path, err, r.body)
				}
			}
			const events = "/v1/kv?prefix=event/"
			for i := 0; b.Loop(); i++ {
				measure("get", keyPath(eventKey(i*7919%benchmarkKeys)), "vvv")
				measure("ten", events+"&reverse=true&limit=10", eventKey(benchmarkKeys-10))
				if i%20 == 0 {
					measure("snapshot", events+"&reverse=true&limit=10&snapshot=true", eventKey(benchmarkKeys-10))
					measure("prefixes", events+"&delimiter=/", `"count":100}`)
					measure("count", events+"&count=true", `"count":1000000}`)
				}
			}
			medians := map[string]float64{}
			for name, all := range times {
				slices.Sort(all)
				medians[name] = float64(all[len(all)/2].Microseconds())
				b.ReportMetric(medians[name], "µs/"+name)
			}
			b.ReportMetric(medians["ten"]/medians["get"], "ten/get")
			if layout.ShardCount == 3 && medians["ten"] > 5*medians["get"] {
				b.Errorf("the latest ten take more than five times a get, in µs: %v", medians)
			}
		})
	}
}

// startWithEvents returns the URL of a node.
func startWithEvents(b *testing.B, config node.Config) string {
	config.Tuning, config.MemoryQuota = longTimeouts(), 2<<30
	base := "http://" + testcluster.New(b, testcluster.Options{Nodes: 3, Config: config}).Nodes[0].APIAddress()
	loader := testcluster.Connect(b, client.Config{Endpoints: []string{base}, Timeout: time.Minute})
	puts, value := make([]client.Op, 1000), bytes.Repeat([]byte("v"), 16)
	for first := 0; first < benchmarkKeys; first += len(puts) {
		for i := range puts {
			puts[i] = client.OpPut(eventKey(first+i), value)
		}
		if _, err := loader.Batch(b.Context(), puts); err != nil { // the count shows refused puts
			b.Fatal(err)
		}
	}
	return base
}
