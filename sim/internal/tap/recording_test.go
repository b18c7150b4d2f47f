package tap

import (
	"slices"
	"testing"
)

func TestMessageArrivesWithItsLastByte(t *testing.T) {
	p := newPlay(t, nil)
	p.vote("a", "b", 2, 1, 1)
	link := p.link("a", "b")
	p.tap.Arrived(link, false, make([]byte, p.tap.connections[link].there.sent-1), 5)
	p.tap.Arrived(link, false, make([]byte, 1), 7)
	if m := p.tap.Messages(); len(m) != 2 || m[0].Arrived != 7 || m[1].Arrived != 0 {
		t.Errorf("%v: the request arrives at %d, the reply at %d", m, m[0].Arrived, m[1].Arrived)
	}
}

func TestEncryptedReplyIsNoArrivalOfARequest(t *testing.T) {
	c := &connection{tls: &tlsConnection{}}
	c.cameEncrypted(true, 10)
	if c.tls.there.arrived != 0 || c.tls.back.arrived != 10 {
		t.Errorf("%d bytes arrived there, and %d back", c.tls.there.arrived, c.tls.back.arrived)
	}
}

// collectEvidence adds the summary and the messages of each error to a list.
func (p *play) collectEvidence(list *[]string) {
	p.tap.report.config.Fail = func(string, string) {
		e := p.tap.Evidence()
		*list = append(*list, e.Summary)
		for _, m := range e.Messages {
			*list = append(*list, m.String())
		}
	}
}

func TestEvidenceShowsTheLogOfAVoterThatWasLeader(t *testing.T) {
	p := newPlay(t, nil)
	var got []string
	p.vote("a", "b", 2, 0, 0)
	p.send("a", "b", 2, 0, 0, 0, 2, 2)
	p.sendSynced("a", "b", 2, 2, 2)
	p.ack("a", "b", 2)
	p.collectEvidence(&got)
	p.vote("c", "a", 3, 1, 2)
	want := []string{
		"a voted for c, whose log is older than its own: it ends at entry 1 of term 2, not at entry 3 of term 2",
		"a sends b log entry 3 as leader in term 2",
		"c votes for itself and asks a for a vote in term 3",
		"a votes for c in term 3",
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestEvidenceOfASecondVote(t *testing.T) {
	p := newPlay(t, nil)
	var got []string
	p.collectEvidence(&got)
	p.vote("a", "b", 4, 1, 1) // another term
	p.vote("c", "d", 5, 1, 1) // another voter
	p.vote("c", "b", 5, 1, 1)
	p.vote("a", "b", 5, 1, 1)
	want := []string{"b voted twice in term 5: for c, and then for a",
		"c votes for itself and asks b for a vote in term 5", "b votes for c in term 5",
		"a votes for itself and asks b for a vote in term 5", "b votes for a in term 5"}
	if !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
	if e := p.tap.Evidence(); e.Summary != "" || e.Messages != nil {
		t.Errorf("the next failure of another check would get %+v", e)
	}
}
