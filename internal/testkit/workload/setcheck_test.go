package workload

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// setHistoryOf returns a history with one watcher. Its steps are separated by commas:
//
//	add KEY [OUTCOME], delete KEY [OUTCOME]   a write; an acknowledged add has revision 1
//	watch, ready                              the watcher begins anew; it has the present state
//	put|deleted|expired KEY REVISION [VALUE]  the watcher gets an event
//	final KEY REVISION [VALUE]                the final read has an element
func setHistoryOf(steps string) (*setHistory, setState) {
	w, final := &setWatcher{name: "watcher"}, setState{}
	h := &setHistory{elements: map[string]*element{}, watchers: []*setWatcher{w}}
	for step := range strings.SplitSeq(steps, ",") {
		var verb, key string
		outcome, item := wire.Applied, client.Item{}
		_, _ = fmt.Sscan(step, &verb, &key, &outcome) // words that are left out keep their defaults
		item.Key, item.Value = key, []byte(key)
		_, _ = fmt.Sscan(step, &verb, &key, &item.Revision, &item.Value)
		switch verb {
		case "add":
			e := &element{add: h.beginWrite()}
			h.elements[key] = e
			if h.endWrite(&e.add, outcome); outcome == wire.Applied {
				e.revision = 1
			}
		case "delete":
			h.elements[key].delete = h.beginWrite()
			h.endWrite(&h.elements[key].delete, outcome)
		case "watch":
			h.beginView(w)
		case "final":
			final[key] = newSetEvent(wire.EventPut, item)
		default:
			h.see(w, client.Event{Kind: verb, Item: item})
		}
	}
	return h, final
}

func TestCorrectSetPasses(t *testing.T) {
	for name, steps := range map[string]string{
		"all changes": "add a, watch, put a 1, ready, add b, delete a, deleted a 2, ready, put b 1, final b 1",
		"unknown and applied": "watch, ready, add a unknown, put a 7, add b, put b 1, delete b unknown, " +
			"deleted b 2, final a 7",
		"unknown, not applied": "watch, ready, add a unknown, add b, put b 1, delete b unknown, final b 1",
		"refused":              "watch, ready, add a not-applied, add b, put b 1, delete b not-applied, final b 1",
		"a gap": "watch, ready, add a, put a 1, add b, add c, delete c, watch, put a 1, put b 1, " +
			"ready, final a 1, final b 1",
		"a break in the state": "add a, add b, watch, put a 1, watch, put a 1, put b 1, ready, final a 1, final b 1",
		"writes during a state": "add a, add b, watch, add c, delete a, delete b, put b 1, ready, put c 1, " +
			"deleted b 2, final c 1",
	} {
		h, final := setHistoryOf(steps)
		if err := errors.Join(append(h.wrong(final), h.behind(final)...)...); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWrongSetIsNoticed(t *testing.T) {
	const watching = "watch, ready, add a, "
	for _, c := range []struct{ steps, want string }{
		{"add a", "final read: the acknowledged add of a is lost"},
		{"add a, delete a not-applied", "final read: the acknowledged add of a is lost"},
		{"add a, delete a, final a 1", "final read: the acknowledged delete of a is lost"},
		{"add a not-applied, final a 1", "final read: it has a: its add was reported as not applied"},
		{"final a 1", "final read: it has a: nobody has added it"},
		{"add a, final a 2", "final read: it has a: its add was acknowledged with revision 1"},
		{"add a, watch, ready, final a 1", "its beginning: the acknowledged add of a is lost"},
		{"add a, watch, ready, delete a", "its beginning: the acknowledged add of a is lost"},
		{"add a, delete a, watch, put a 1, ready", "its beginning: the acknowledged delete of a is lost"},
		{"add a, watch, put a 1, put a 1, final a 1", "seen that before"},
		{watching + "put a 1, ready, put a 1, final a 1", "seen that before"},
		{watching + "put a 1, put a 1, watch, put a 1, ready, final a 1", "seen that before"},
		{watching + "delete a, put a 1, deleted a 2, deleted a 2", "seen that before"},
		{watching + "delete a, put a 1, deleted a 2, put a 1", "out of order"},
		{watching + "delete a, put a 1, deleted a 1", "out of order"},
		{watching + "delete a, deleted a 2", "missed the add"},
		{watching + "put b 1, final a 1", "nobody has added it"},
		{watching + "add b not-applied, put b 1, final a 1", "reported as not applied"},
		{watching + "put a 1, deleted a 2, final a 1", "no write can have removed it"},
		{watching + "put a 1, delete a not-applied, deleted a 2, final a 1", "no write can have removed it"},
		{watching + "put a 1, delete a, expired a 2", "no write can have removed it"},
		{watching + "put a 1 other, final a 1", "a value that nobody has written"},
		{watching + "put a 2, final a 1", "acknowledged with revision 1"},
	} {
		h, final := setHistoryOf(c.steps)
		if got := h.wrong(final); len(got) != 1 || !strings.Contains(got[0].Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.steps, got, c.want)
		}
	}
}

func TestSetWatcherThatIsBehindIsNoticed(t *testing.T) {
	for _, c := range []struct{ steps, want string }{
		{"add a, final a 1", "not got the present state"},
		{"watch, ready, add a, put a 1, watch, put a 1, final a 1", "not got the present state"},
		{"watch, ready, add a, final a 1", "does not have a"},
		{"watch, ready, add a unknown, put a 3, final a 4", "does not have a with revision 4"},
		{"watch, ready, add a, put a 1, delete a", "it has a, and the final read does not"},
		{"watch, ready, add a unknown, put a 1", "it has a, and the final read does not"},
		{"watch, ready, add a, delete a", "missed both the add and the delete of a"},
	} {
		h, final := setHistoryOf(c.steps)
		wrong, got := h.wrong(final), h.behind(final)
		if len(wrong) > 0 || len(got) != 1 || !strings.Contains(got[0].Error(), c.want) {
			t.Errorf("%s: wrong %v, behind %v, want %q", c.steps, wrong, got, c.want)
		}
	}
}

// TestPresentStateIsNoChange: otherwise watchers that only ever begin anew would be enough to pass.
func TestPresentStateIsNoChange(t *testing.T) {
	h, _ := setHistoryOf("add a, add b unknown, watch, put a 1, ready, ready, delete a, deleted a 2")
	if got, want := h.counts(), (SetCounts{Adds: 1, Deletes: 1, Watchers: 1, Changes: 1}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}
