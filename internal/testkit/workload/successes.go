package workload

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Success names an event that gave one of the Applications something to check.
type Success string

// Each client is expected to have one of these successes. If the success never occurs, the client's
// checks prove nothing.
const (
	Transferred        Success = "transfer applied"
	Audited            Success = "accounts read together"
	Incremented        Success = "counter incremented"
	Expired            Success = "key expired"
	DeadlinePassed     Success = "deadline passed"
	Watched            Success = "change seen by a watcher"
	Serialized         Success = "transaction checked for serializability"
	Locked             Success = "lock taken"
	Compared           Success = "transaction with comparisons answered"
	PrefixDeleted      Success = "prefix deleted"
	Leased             Success = "lease granted"
	JobTaken           Success = "job taken"
	Elected            Success = "election won"
	Modeled            Success = "result compared with the model"
	TransactionModeled Success = "transaction compared with the model"
	ChangeModeled      Success = "event compared with the model"
	Raced              Success = "write raced a transaction"
	Repeated           Success = "answered write repeated"
	Listed             Success = "listing compared with the model"
	RangeListed        Success = "range compared with the model"
	SnapshotAudited    Success = "accounts listed in a snapshot"
	SeriesListed       Success = "series listed in a snapshot"
	ReadByHTTP         Success = "read with HTTP conditions"
	BulkChecked        Success = "many keys at once"
	HandedOver         Success = "waiter followed a holder"
	CallAllowed        Success = "call allowed by a token"
	CallForbidden      Success = "call forbidden by a token"
)

// These successes depend on faults or on chance, so a single run may lack them.
const (
	WatchResumed  Success = "watch resumed after a break"
	LockTakenOver Success = "lock taken over"
	TokenRevoked  Success = "token revoked"
	WatchGap      Success = "watch ended with a gap"
)

// NeededSuccesses returns the Needs of the default features.
func NeededSuccesses() []Success { return neededBy(defaultFeatures()) }

// minSuccesses is how often a simulated run must have each of the Needs of its features.
const minSuccesses = 3

// ApplicationsReport says how much a run of the Applications proves.
type ApplicationsReport struct {
	Successes map[Success]int `json:"successes"`
	// Undecided is the reason why the check for strict serializability reached no verdict, or "".
	Undecided string `json:"undecided,omitempty"`
	// DeadlineReads are the reads that the caller must check if Applications.WrongWallClocks is
	// set.
	DeadlineReads []DeadlineRead `json:"deadline_reads,omitempty"`
}

// Missing returns the needed successes that never occurred.
func (r ApplicationsReport) Missing() (missing []Success) {
	for _, s := range NeededSuccesses() {
		if r.Successes[s] == 0 {
			missing = append(missing, s)
		}
	}
	return missing
}

// successes counts the successes of all clients of a run.
type successes struct {
	mu     sync.Mutex
	counts map[Success]int
}

func (s *successes) add(what Success, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts == nil {
		s.counts = map[Success]int{}
	}
	s.counts[what] += n
}

func (s *successes) all() map[Success]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.counts)
}

// await waits until each needed success has occurred minSuccesses times. If limit passes first, it
// returns the successes that have occurred less often.
func (s *successes) await(needed []Success, limit time.Duration) (missing []Success) {
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		counts := s.all()
		missing = slices.DeleteFunc(slices.Clone(needed), func(n Success) bool { return counts[n] >= minSuccesses })
		if len(missing) == 0 {
			break
		}
	}
	return missing
}

func (p *application) succeeded(what Success) { p.successes.add(what, 1) }

func (p *application) succeededIf(holds bool, what Success) {
	if holds {
		p.succeeded(what)
	}
}
