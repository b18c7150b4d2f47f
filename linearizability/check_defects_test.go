package linearizability

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func checkStore(w *testStore) Report {
	commits := append([]Commit{}, w.commits...)
	return Check(context.Background(), w.history, Options{Commits: commits, Workers: 1})
}

func TestCorrectStoreIsLinearizableByBothMethods(t *testing.T) {
	keys, undecided := 0, 0
	defer func() {
		t.Logf("the replay left %d of %d keys undecided", undecided, keys)
		if undecided*200 > keys {
			t.Error("too many")
		}
	}()
	rapid.Check(t, func(t *rapid.T) {
		w := runStore(storeConfig{
			seed:       rapid.Uint64().Draw(t, "seed"),
			clients:    rapid.IntRange(1, 16).Draw(t, "clients"),
			keys:       rapid.IntRange(1, 6).Draw(t, "keys"),
			shards:     rapid.IntRange(1, 3).Draw(t, "shards"),
			operations: rapid.IntRange(1, 150).Draw(t, "operations"),
			reads:      rapid.IntRange(0, 80).Draw(t, "reads"),
			loss:       rapid.IntRange(0, 30).Draw(t, "loss"),
			idempotent: rapid.IntRange(0, 100).Draw(t, "idempotent"),
			lists:      rapid.IntRange(0, 10).Draw(t, "lists"),
			receipts:   rapid.Bool().Draw(t, "receipts"),
		})
		for i := range w.history {
			o := &w.history[i]
			if err := o.Validate(); err != nil {
				t.Fatalf("%s: %v", o, err)
			}
		}
		report := checkStore(w)
		for _, k := range report.Keys {
			if k.Search != Linearizable {
				t.Errorf("key %q: the search says %s", k.Key, k.Search)
			}
			keys++
			if k.Replay == Undecided && w.idempotent < 100 { // equal writes
				undecided++
				continue
			}
			if k.Replay != Linearizable {
				t.Errorf("key %q: the replay says %s: %v", k.Key, k.Replay, k.Reasons)
			}
		}
		if t.Failed() {
			t.Log(dump(w))
		}
	})
}

// Without receipts, idempotency keys and revisions the replay can't always know which of several
// equal deletes a commit executed. It must then say Undecided, never Violation.
func TestIndistinguishableWritesAreNoViolation(t *testing.T) {
	count := map[Verdict]int{}
	for seed := range uint64(400) {
		w := runStore(storeConfig{seed: seed, clients: 12, keys: 1, operations: 60, reads: 20, loss: 20})
		k := checkStore(w).Keys[0]
		count[k.Replay]++
		if k.Search != Linearizable || k.Replay == Violation {
			t.Errorf("seed %d: search %s, replay %s: %v", seed, k.Search, k.Replay, k.Reasons)
		}
	}
	if count[Undecided] == 0 || count[Undecided] > 20 {
		t.Errorf("verdicts: %v", count)
	}
}

func dump(w *testStore) string {
	text := ""
	for _, o := range w.history {
		line, _ := json.Marshal(o)
		text += string(line) + "\n"
	}
	for i := range w.commits {
		text += w.commits[i].String() + "\n"
	}
	return text
}

// defectCount counts the runs with one defect, and those in which each method found a violation.
type defectCount struct{ fired, brute, search, replay int }

// It injects one defect into each of at least a thousand small runs. Both methods may say
// linearizable, and the search may say violation, only if the brute-force check agrees.
func TestInjectedDefectsAreFoundOrHarmless(t *testing.T) {
	count := map[defect]*defectCount{}
	for _, d := range defects {
		count[d] = &defectCount{}
	}
	total := 0
	enough := func() bool {
		for _, f := range count {
			if f.fired < 80 {
				return false
			}
		}
		return total >= 1000
	}
	for !enough() { // runs in which the defect did not happen don't count
		rapid.Check(t, func(t *rapid.T) {
			w := runStore(storeConfig{
				seed:       rapid.Uint64().Draw(t, "seed"),
				clients:    rapid.IntRange(1, 4).Draw(t, "clients"),
				keys:       rapid.IntRange(1, 2).Draw(t, "keys"),
				operations: rapid.IntRange(3, 10).Draw(t, "operations"),
				reads:      40,
				loss:       5,
				idempotent: 30,
				receipts:   rapid.Bool().Draw(t, "receipts"),
				defect:     rapid.SampledFrom(defects).Draw(t, "defect"),
				nth:        rapid.IntRange(0, 3).Draw(t, "nth"),
			})
			if !w.fired {
				return
			}
			total++
			checkDefect(t, w, count[w.defect])
		})
	}
	for _, d := range defects {
		f := count[d]
		t.Logf("%-16s %4d runs: no linearization %4d, flagged by the search %4d, by the replay %4d",
			d, f.fired, f.brute, f.search, f.replay)
		if f.search < 8 || f.replay < 8 {
			t.Errorf("%s: too few to prove anything", d)
		}
	}
}

func checkDefect(t *rapid.T, w *testStore, f *defectCount) {
	report := checkStore(w)
	brute, search, replay := false, false, false
	for _, k := range report.Keys {
		linearizable := hasLinearization(k.History)
		if len(k.History) > 9 {
			t.Skip("too many orders to try")
		}
		brute = brute || !linearizable
		search, replay = search || k.Search == Violation, replay || k.Replay == Violation
		var problem string
		switch {
		case k.Search == Undecided:
			problem = "the search did not decide"
		case (k.Search == Linearizable) != linearizable && !contradicts(k):
			problem = "the search is wrong"
		case k.Replay == Linearizable && !linearizable:
			problem = "the replay found an order where there is none"
		case k.Verdict == Disagreement:
			problem = "the methods disagree"
		}
		if problem != "" {
			t.Fatalf("%s: key %q, linearizable: %v, search %s, replay %s %v\n%s",
				problem, k.Key, linearizable, k.Search, k.Replay, k.Reasons, dump(w))
		}
	}
	f.fired++
	if brute {
		f.brute++
	}
	if search {
		f.search++
	}
	if replay {
		f.replay++
	}
}

// contradicts reports whether two replies under one idempotency key differ. That is a violation in
// every order, which the brute-force check can't see: it does not know idempotency keys.
func contradicts(k KeyReport) bool {
	first := map[string]Operation{}
	for _, o := range k.History {
		if o.Input.IdempotencyKey == "" || o.Output.Result == "" {
			continue
		}
		f, known := first[o.Input.IdempotencyKey]
		if known && fmt.Sprint(f.Output, f.Input) != fmt.Sprint(o.Output, o.Input) {
			return true
		}
		first[o.Input.IdempotencyKey] = o
	}
	return false
}
