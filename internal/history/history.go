// Package history records a server's request rate, latency and memory use over the last few
// minutes, for the graphs of the console.
package history

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	interval   = 2 * time.Second
	maxSamples = int(5 * time.Minute / interval)

	// Histogram bucket i counts latencies up to 2^(i/8) µs, so a percentile is at most 9 % too
	// high. The last bucket ends at about two minutes, and also counts all longer latencies.
	bucketsPerDoubling = 8
	buckets            = 27 * bucketsPerDoubling
)

// Recorder collects the samples. Its zero value is ready to use, and it is safe for concurrent use.
type Recorder struct {
	counts [buckets]atomic.Uint32 // since the last sample

	mu      sync.Mutex
	samples []sample
}

type sample struct {
	kv.Sample
	at time.Time
}

// Observe counts an operation that has ended, whatever its outcome.
func (r *Recorder) Observe(took time.Duration) {
	bucket := math.Ceil(bucketsPerDoubling * math.Log2(float64(max(took.Microseconds(), 1))))
	r.counts[min(int(bucket), buckets-1)].Add(1)
}

// Run takes samples until ctx ends.
func (r *Recorder) Run(ctx context.Context, dataBytes func() uint64) {
	for last := time.Now(); await.Sleep(ctx, interval); {
		now := time.Now()
		operations, p99 := r.takeCounts()
		rate := math.Round(10*float64(operations)/now.Sub(last).Seconds()) / 10
		r.add(sample{kv.Sample{Rate: rate, P99Micros: p99, Bytes: dataBytes()}, now})
		last = now
	}
}

// takeCounts resets the histogram, and returns the number of operations in it and their 99th
// percentile latency.
func (r *Recorder) takeCounts() (operations uint64, p99Micros int64) {
	var upTo [buckets]uint64
	for i := range upTo {
		operations += uint64(r.counts[i].Swap(0))
		upTo[i] = operations
	}
	for i, count := range upTo {
		if count > 0 && 100*count >= 99*operations {
			return operations, int64(math.Exp2(float64(i) / bucketsPerDoubling))
		}
	}
	return 0, 0
}

func (r *Recorder) add(s sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples[max(0, len(r.samples)+1-maxSamples):], s)
}

// Samples returns one sample for every two seconds of the last five minutes, the oldest first.
func (r *Recorder) Samples() []kv.Sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, all := time.Now(), make([]kv.Sample, len(r.samples))
	for i, s := range r.samples {
		all[i] = s.Sample
		all[i].AgeMillis = now.Sub(s.at).Milliseconds()
	}
	return all
}
