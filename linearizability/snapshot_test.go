package linearizability

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestSnapshotIsOfOneMoment(t *testing.T) {
	a1, a2, b1 := Item{"a", "1", 1}, Item{"a", "2", 2}, Item{"b", "3", 1}
	history := []Operation{
		keyed("a", at(1, 2, put("1", 1))), keyed("a", at(3, 4, put("2", 2))), keyed("b", at(5, 6, put("3", 1))),
	}
	for _, c := range []struct {
		name  string
		items []Item
		want  string // in the reason
	}{
		{"all", []Item{a2, b1}, ""},
		{"before b", []Item{a2}, ""},
		{"before a", nil, ""},
		{
			"the old a with the new b",
			[]Item{a1, b1},
			`a state that never was: the key "a" as it was until 4 at the latest, and "b" as it was from 5`,
		},
		{"the wrong value", []Item{{"a", "x", 2}, b1}, ""},
	} {
		asListing := list(0, 9, Listing{Items: c.items})
		snapshot := list(0, 9, Listing{Items: c.items, Snapshot: true})
		report := Check(context.Background(), append(slices.Clone(history), snapshot), Options{})
		weaker := Check(context.Background(), append(slices.Clone(history), asListing), Options{})
		reasons := ""
		for _, k := range report.Keys {
			reasons += strings.Join(k.Reasons, "; ")
		}
		violated := c.want != "" || c.name == "the wrong value"
		if (report.Verdict == Violation) != violated || !strings.Contains(reasons, c.want) {
			t.Errorf("%s: %s: %s", c.name, report.Verdict, reasons)
		}
		commits := []Commit{
			{Index: 1, Kind: Put, Key: "a", Input: Input{Value: "1"}, Output: Output{Result: OK, Revision: 1}},
			{Index: 2, Kind: Put, Key: "a", Input: Input{Value: "2"}, Output: Output{Result: OK, Revision: 2}},
			{Index: 3, Kind: Put, Key: "b", Input: Input{Value: "3"}, Output: Output{Result: OK, Revision: 1}},
		}
		both := Check(context.Background(), append(slices.Clone(history), snapshot), Options{Commits: commits})
		if both.Verdict != report.Verdict {
			t.Errorf("%s: with the commit log it is %s", c.name, both.Verdict)
		}
		if c.want != "" && weaker.Verdict != Linearizable {
			t.Errorf("%s: as a listing it is %s", c.name, weaker.Verdict)
		}
	}
}

// TestSnapshotsOfCorrectStores: a snapshot that was taken at one moment passes, whatever the
// clients were told of the order of the writes.
func TestSnapshotsOfCorrectStores(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const keys, end = 3, 40
		var history []Operation
		var versions [keys][]Item // by time
		for k := range keys {
			key, now, revision := fmt.Sprint("k", k), Item{}, uint64(0)
			for time := int64(1); time < end; time++ {
				if rapid.IntRange(0, 4).Draw(t, "operation") == 0 {
					o := Operation{Kind: Get, Outcome: Applied, Output: Output{Result: Absent}}
					switch kind := rapid.SampledFrom([]Kind{Put, Put, Get, Delete}).Draw(t, "kind"); {
					case kind == Put:
						revision += uint64(rapid.IntRange(1, 2).Draw(t, "skipped"))
						now = Item{key, fmt.Sprint(time), revision}
						o = put(now.Value, revision)
						if rapid.IntRange(0, 4).Draw(t, "lost") == 0 {
							o.Outcome, o.Output = Unknown, Output{}
						}
					case kind == Delete && now.Key != "":
						revision++
						now = Item{}
						o = Operation{Kind: Delete, Outcome: Applied, Output: Output{Result: OK}}
					case now.Key != "":
						o = Operation{
							Kind:    Get,
							Outcome: Applied,
							Output:  Output{Result: OK, Value: now.Value, Revision: now.Revision},
						}
					}
					call := time - int64(rapid.IntRange(0, 6).Draw(t, "call"))
					back := time + int64(rapid.IntRange(0, 6).Draw(t, "return"))
					history = append(history, keyed(key, at(call, back, o)))
				}
				versions[k] = append(versions[k], now)
			}
		}
		taken := rapid.IntRange(0, end-2).Draw(t, "taken")
		snapshot := Listing{Snapshot: true}
		for k := range keys {
			if item := versions[k][taken]; item.Key != "" {
				snapshot.Items = append(snapshot.Items, item)
			}
		}
		report := Check(context.Background(), append(history, list(0, end+10, snapshot)), Options{Workers: 1})
		if report.Verdict != Linearizable {
			t.Fatalf("%s: %+v\n%v", report.Verdict, report.Keys[0].Reasons, snapshot)
		}
	})
}
