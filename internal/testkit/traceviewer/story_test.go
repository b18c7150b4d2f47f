package traceviewer

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	lin "github.com/kvorum/kvorum/linearizability"
)

func told(s story) string {
	lines := []string{s.Headline}
	for _, e := range s.Steps {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%d %s: %s\n%s", e.At/ms, e.Role, e.Text, e.Note)))
	}
	return strings.Join(lines, "\n")
}

func TestStoryOfAStaleRead(t *testing.T) {
	const want = `n1 answered a read of key "colour" with an old value
2100 evidence: n1 answers client 1: key "colour" is now set to "red" (revision 7)
2200 circumstance: The network is cut between n1 and n2, between n1 and n3
2520 circumstance: n2 leads shard 0 in term 3
2700 evidence: n2 answers client 1: key "colour" is now set to "green" (revision 9)
2820 evidence: Client 2 asks to read key "colour"
2840 violation: n1 answers client 2: key "colour" is "red" (revision 7)
When the request began, n1 still acted as leader of term 2, but n2 had been elected in term 3. During the request, no other node confirmed that the data of n1 was up to date.`
	if got := told(staleRead(t).stories()[0]); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestMissingConfirmationIsToldOnlyIfItIsKnown(t *testing.T) {
	confirmed, unseen := staleRead(t), staleRead(t)
	confirmed.Messages = []*Message{{Kind: Confirm, Reply: true, Yes: true, To: "n1", Arrived: 2830 * ms}}
	unseen.Messages = nil
	for _, r := range []*Run{confirmed, unseen} {
		if got := told(r.stories()[0]); strings.Contains(got, "confirmed") {
			t.Errorf("with %d messages:\n%s", len(r.Messages), got)
		}
	}
}

func TestCrashAfterAReplyWasSentIsNoStep(t *testing.T) {
	r := staleRead(t)
	r.Periods = append(r.Periods, Period{
		Subject: Subject{State: Down, Node: "n1"},
		From:    2839 * ms,
		To:      Open,
		Text:    "is killed",
	})
	if got := told(r.stories()[0]); strings.Contains(got, "is killed") || !strings.Contains(got, "only after") {
		t.Error(got)
	}
}

func TestHeadlineSaysOnlyWhatTheHistoryProves(t *testing.T) {
	first := put(0, "n1", "k", "a", 1)
	deleted := lin.Operation{Kind: lin.Delete, Key: "k", Outcome: lin.Unknown, Return: lin.NoReturn}
	for name, c := range map[string]struct {
		other, read lin.Operation
		want        string
	}{
		"replaced":              {put(50*ms, "n1", "k", "b", 2), get(100*ms, "n2", "k", "a", 1), "old value"},
		"replaced meanwhile":    {put(90*ms, "n1", "k", "b", 2), get(100*ms, "n2", "k", "a", 1), ""},
		"never written":         {put(50*ms, "n1", "k", "b", 2), get(100*ms, "n2", "k", "x", 1), ""},
		"lost":                  {put(50*ms, "n1", "k", "b", 2), get(100*ms, "n2", "k", "", 0), "did not find"},
		"may have been deleted": {deleted, get(100*ms, "n2", "k", "", 0), ""},
	} {
		e := contradiction([]lin.Operation{first, c.other, c.read}, &c.read)
		if !strings.Contains(e.Summary, c.want) || (c.want == "" && e.Summary != "") {
			t.Errorf("%s: %q", name, e.Summary)
		}
	}
}

// The delete could explain the reply of n2, until n1 shows that the key is still there.
func TestRightReplyThatRevealsAViolationIsNotBlamed(t *testing.T) {
	write, wrong := put(0, "n1", "k", "a", 1), get(50*ms, "n2", "k", "", 0)
	history := []lin.Operation{
		write,
		{Kind: lin.Delete, Key: "k", Outcome: lin.Unknown, Return: lin.NoReturn},
		wrong,
		get(100*ms, "n1", "k", "a", 1),
	}
	first := func() string { return told((&Run{Operations: history}).check(t).stories()[0]) }
	if got := first(); !strings.Contains(got, "may be an earlier one") {
		t.Errorf("without a proof:\n%s", got)
	}
	write.Receipt.Index, wrong.Receipt.Index = 5, 4
	if got := first(); !strings.Contains(got, "70 violation: n2 answers") {
		t.Errorf("with the log entries of the replies:\n%s", got)
	}
}

func TestFailuresOfOneKindAreToldOnce(t *testing.T) {
	r := &Run{
		Failures: []Failure{
			{At: 2, Detail: "n2 lost entry 8"},
			{At: 1, Detail: "n1 lost entry 7"},
			{At: 3, Detail: "n1 lost its vote"},
		},
	}
	if got := r.stories(); len(got) != 2 || got[0].At != 1 || got[1].At != 3 {
		t.Errorf("%+v", got)
	}
}

func TestLongRunKeepsWhatIsNearItsFailures(t *testing.T) {
	d := &data{Stories: []story{{At: 20}, {At: 70}}}
	got := nearest(d, "messages", []int64{0, 19, 22, 45, 69, 100}, 3, func(at int64) int64 { return at })
	if !slices.Equal(got, []int64{19, 22, 69}) || len(d.Notes) != 1 {
		t.Errorf("kept %v, with the notes %q", got, d.Notes)
	}
}

func TestCrashEndsLeadershipButNoCut(t *testing.T) {
	var r Recorder
	leader, cut := Subject{State: Leader, Node: "n1"}, Subject{State: Cut, Node: "n1", Peer: "n2"}
	r.Set(1, leader, true)
	r.Set(2, cut, true)
	r.Set(3, cut, true)
	r.Down(4, "n1", "is killed")
	r.Set(5, Subject{State: Down, Node: "n1"}, false)
	want := []Period{
		{Subject: leader, From: 1, To: 4},
		{Subject: cut, From: 2, To: Open},
		{Subject: Subject{State: Down, Node: "n1"}, From: 4, To: 5, Text: "is killed"},
	}
	if got := r.Periods(); !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
}

func TestOnlyViewersAreReplaced(t *testing.T) {
	r, name := &Run{}, filepath.Join(t.TempDir(), File)
	for range 2 {
		if err := r.WriteFile(name); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(name, []byte("my notes"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := r.WriteFile(name); err == nil {
		t.Error("another file was replaced")
	}
}
