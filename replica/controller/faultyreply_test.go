package controller

import (
	"bytes"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestReplyCannotUseUpTheTerms: raft takes over the term of a reply to a vote or pre-vote.
func TestReplyCannotUseUpTheTerms(t *testing.T) { memnet.Test(t, testReplyCannotUseUpTheTerms) }

func testReplyCannotUseUpTheTerms(t *testing.T) {
	v := newVictim(t)
	l := v.listen("127.0.0.1:0")
	port := servePeers(Config{Cluster: "test", Node: "n1"}, l)
	defer port.Close()
	member, err := port.Open(0, func() peer.Identity { return peer.Identity{Cluster: "test", Node: "n1", Disk: "disk-1-0"} }, nil)
	must(t, err)
	v.members[1].PeerAddress = l.Addr().String()
	v.restart()
	conn, err := member.Listener(peer.Raft).Accept()
	must(t, err)
	defer conn.Close()
	replies := codec.NewEncoder(conn, &codec.MsgpackHandle{})
	must(t, replies.Encode("")) // no error
	must(t, replies.Encode(raft.RequestPreVoteResponse{Term: math.MaxUint64}))
	r := v.running().raft()
	eventually(t, "a later term", func() bool { return r.CurrentTerm() != 2 })
	if term := r.CurrentTerm(); term > 2*maxTermStep {
		t.Errorf("the replica is in term %d", term)
	}
}

// TestEndlessMessageIsCutOff: raft's decoder keeps all of a message in memory. Only snapshots may
// be longer than the limit.
func TestEndlessMessageIsCutOff(t *testing.T) {
	v := newVictim(t)
	v.running().stream.maxMessageBytes = 1 << 20
	long := make([]byte, 2<<20)
	rest := bytes.NewReader(long)
	v.receive(io.MultiReader(strings.NewReader("\x00\x81\xa6Leader\xc6\x40\x00\x00\x00"), rest))
	if rest.Len() == 0 {
		t.Error("the replica has read all of the message")
	}
	snapshot := faultyStep{stepSnapshot, 2, 9, 2, 1, stateOfData, long}
	v.receive(io.MultiReader(bytes.NewReader(snapshot.message()), bytes.NewReader(faultyStep{kind: stepAppend, term: 7}.message())))
	if term := v.running().raft().CurrentTerm(); term != 7 {
		t.Errorf("the message after a long snapshot was not received: the term is %d", term)
	}
}

// TestDeeplyNestedMessageEndsNobody: a stack overflow in raft's decoder would end the process.
func TestDeeplyNestedMessageEndsNobody(t *testing.T) {
	v := newVictim(t)
	v.receive(strings.NewReader("\x00\x81\xa1x" + strings.Repeat("\x91", 16<<20)))
	v.restart()
}
