// Package symptoms records how the requests and the backups of one node or router have ended. The
// status, the log and the metrics all use this record, so that they agree.
package symptoms

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
)

// windowSeconds is how far back a report of requests looks.
const windowSeconds = 10

// longestGap is the longest time between two failures of one series. It lets the failures of a
// client with few requests add up.
const longestGap = time.Minute

// Group is a set of requests whose failures are judged together, so that frequent requests that
// succeed do not hide others that fail.
type Group struct {
	Kind wire.RequestKind
	// Shard is meaningful only if HasShard is true. A request has no shard if it concerns several
	// shards.
	Shard    wire.Shard
	HasShard bool
}

// Recorder is safe for concurrent use.
type Recorder struct {
	started time.Time
	groups  sync.Map // Group -> *counts

	requestsMetric, backupMetric *prometheus.Desc

	mu                           sync.Mutex
	backupSuccess, backupFailure time.Time
	backupError                  string
}

// New returns an empty Recorder.
func New() *Recorder {
	return &Recorder{
		started: time.Now(),
		requestsMetric: prometheus.NewDesc("kvorum_shard_requests_total",
			"Requests of clients for keys. They count as failed with the status 429, or 500 and above.",
			[]string{"shard", "kind", "result"}, nil),
		backupMetric: prometheus.NewDesc("kvorum_backup_timestamp_seconds",
			"The last complete backup that this server knows of, and the last backup that failed at this "+
				"server. It is 0 if there is none.",
			[]string{"result"}, nil),
	}
}

// counts holds the requests of one group.
type counts struct {
	mu      sync.Mutex
	total   tally
	seconds [windowSeconds]struct { // a ring
		number int64 // since Recorder.started
		tally
	}
	// These describe the current series of failures. It ends after windowSeconds without a failure,
	// or after longestGap if no request has succeeded since the last failure.
	failingSince, failedAt time.Time
	lastFailure            wire.Error
	hasSucceeded           bool // since failedAt
}

type tally struct{ requests, failed uint64 }

// isFailure reports whether a request that ended with this code has failed through no fault of its
// own. After CodeTooManyWriters, clients repeat the write without its id.
func isFailure(code wire.Code) bool {
	switch code {
	case "", wire.CodeNotImplemented, wire.CodeWrongCluster, wire.CodeTooManyWriters:
		return false
	}
	status := wire.Codes[code].Status
	return status >= http.StatusInternalServerError || status == http.StatusTooManyRequests
}

// isAnswer reports whether a request that ended with this code shows that its shard works. A
// request that is invalid or forbidden shows nothing, because it never reaches the shard.
func isAnswer(code wire.Code) bool {
	switch wire.Codes[code].Status {
	case http.StatusNotFound, http.StatusConflict, http.StatusPreconditionFailed:
		return true
	}
	return code == ""
}

// NoteRequest records a request that began at the given time and has just ended. code and detail
// are those of its error, or "". It ignores requests that are refused through the client's fault,
// so that a flood of such requests cannot hide failures.
func (r *Recorder) NoteRequest(group Group, began time.Time, code wire.Code, detail string) {
	if !isAnswer(code) && !isFailure(code) {
		return
	}
	found, exists := r.groups.Load(group)
	if !exists {
		found, _ = r.groups.LoadOrStore(group, new(counts))
	}
	c, number := found.(*counts), r.second()
	c.mu.Lock()
	defer c.mu.Unlock()
	second := &c.seconds[number%windowSeconds]
	if second.number != number {
		second.number, second.tally = number, tally{}
	}
	second.requests++
	c.total.requests++
	if !isFailure(code) {
		c.hasSucceeded = true
		return
	}
	second.failed++
	c.total.failed++
	if gap := began.Sub(c.failedAt); gap > longestGap || (c.hasSucceeded && gap > windowSeconds*time.Second) {
		c.failingSince = began
	}
	c.failedAt, c.lastFailure = time.Now(), wire.Error{Code: code, Detail: detail}
	c.hasSucceeded = false
}

func (r *Recorder) second() int64 { return int64(time.Since(r.started) / time.Second) }

// NoteBackup records that a backup was sent to its end, or has failed with err.
func (r *Recorder) NoteBackup(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.backupSuccess = time.Now()
	} else {
		r.backupFailure, r.backupError = time.Now(), err.Error()
	}
}

// NoteBackupElsewhere records that another server has completed a backup at the given time.
func (r *Recorder) NoteBackupElsewhere(at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if at.After(r.backupSuccess) {
		r.backupSuccess = at
	}
}

// Report returns what was recorded. It sets neither Server nor RelayedNodes.
func (r *Recorder) Report() (report wire.Symptoms) {
	now := r.second()
	for _, group := range r.sortedGroups() {
		if recent := r.countsOf(group).recent(now); recent.Requests > 0 {
			if recent.Kind = group.Kind; group.HasShard {
				recent.Shard = &group.Shard
			}
			report.Requests = append(report.Requests, recent)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.backupSuccess.IsZero() {
		report.BackupAgeSeconds = new(time.Since(r.backupSuccess).Seconds())
	}
	if !r.backupFailure.IsZero() {
		report.FailedBackupAgeSeconds, report.BackupError = new(time.Since(r.backupFailure).Seconds()), r.backupError
	}
	return report
}

func (r *Recorder) sortedGroups() (groups []Group) {
	for group := range r.groups.Range {
		groups = append(groups, group.(Group))
	}
	slices.SortFunc(groups, func(a, b Group) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.shardLabel(), b.shardLabel()))
	})
	return groups
}

func (r *Recorder) countsOf(group Group) *counts {
	found, _ := r.groups.Load(group)
	return found.(*counts)
}

func (g Group) shardLabel() string {
	if !g.HasShard {
		return "none"
	}
	return strconv.FormatUint(uint64(g.Shard), 10)
}

// recent sums up the window that ends with the second now.
func (c *counts) recent(now int64) (sum wire.RecentRequests) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, second := range c.seconds {
		if now-second.number < windowSeconds {
			sum.Requests, sum.Failed = sum.Requests+second.requests, sum.Failed+second.failed
		}
	}
	if sum.Failed > 0 {
		sum.Code, sum.Detail = c.lastFailure.Code, c.lastFailure.Detail
		sum.FailingSeconds = c.failedAt.Sub(c.failingSince).Seconds()
	}
	return sum
}

// Describe implements prometheus.Collector.
func (r *Recorder) Describe(to chan<- *prometheus.Desc) {
	to <- r.requestsMetric
	to <- r.backupMetric
}

// Collect implements prometheus.Collector.
func (r *Recorder) Collect(to chan<- prometheus.Metric) {
	for _, group := range r.sortedGroups() {
		c := r.countsOf(group)
		c.mu.Lock()
		total := c.total
		c.mu.Unlock()
		send := func(result string, count uint64) {
			to <- prometheus.MustNewConstMetric(r.requestsMetric, prometheus.CounterValue, float64(count),
				group.shardLabel(), string(group.Kind), result)
		}
		send("ok", total.requests-total.failed)
		send("failed", total.failed)
	}
	r.mu.Lock()
	success, failure := r.backupSuccess, r.backupFailure
	r.mu.Unlock()
	sendTime := func(result string, at time.Time) {
		seconds := max(float64(at.UnixMilli())/1000, 0)
		to <- prometheus.MustNewConstMetric(r.backupMetric, prometheus.GaugeValue, seconds, result)
	}
	sendTime("ok", success)
	sendTime("failed", failure)
}
