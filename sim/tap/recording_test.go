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

func TestEvidenceOfASecondVote(t *testing.T) {
	p := newPlay(t, nil)
	var got []string
	p.tap.config.Fail = func(string, string) {
		e := p.tap.Evidence()
		got = append(got, e.Summary)
		for _, m := range e.Messages {
			got = append(got, m.String())
		}
	}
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
