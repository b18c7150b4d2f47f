package controller

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// FuzzFaultyReplies lets the two other members of a shard give wrong replies to a real replica,
// while that is elected, replicates, sends snapshots and reads. When they reply correctly again, it
// must take writes and reads, and start again from its data directory.
func FuzzFaultyReplies(f *testing.F) {
	correct := []byte{replyCorrect, 0, 0, replyCorrect, 0, 0, replyCorrect, 0, 0, replyCorrect, 0, 0}
	f.Add([]byte{replyYes, 255, 0, replyNo, 255, 255}, []byte{replyHangUp, 0, 0}, []byte{replyYes, 255, 255})
	f.Add(append(correct, replyNoAtOnce, 3, 255, replyNo, 3, 0, replyError, 0, 0), correct, []byte{replySilent, 0, 0})
	f.Add(append(correct, replyRaw, 0, 0, 0xa0, 0x81, 0xa1, 'x', 0x91), append(correct, replyTwice, 0, 0), []byte{
		replyTwice, 0, 0, replyRaw, 0, 0, 0x82,
	})
	f.Fuzz(func(t *testing.T, first, second, control []byte) {
		memnet.Test(t, func(t *testing.T) {
			v := newVictim(t)
			var mended atomic.Bool
			v.addFaultyMember(1, &replyScript{rest: first, mended: &mended}, &replyScript{
				rest:   control,
				mended: &mended,
			})
			v.addFaultyMember(2, &replyScript{rest: second, mended: &mended}, &replyScript{
				rest:   control,
				mended: &mended,
			})
			v.restart()
			for range 4 { // each may fail
				time.Sleep(300 * time.Millisecond)
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				_, _ = v.nodes[0].Propose(ctx, put("k", "1"))
				_, _ = v.nodes[0].Snapshot(ctx)
				cancel()
				_, _ = v.get(0, "k", wire.Linearizable)
			}
			mended.Store(true)
			v.mustPut("k", "2")
			v.allSee("k", "2")
			if term := v.running().Raft().CurrentTerm(); term < 2 || term > 1<<60 {
				t.Errorf("the replies have used up the terms: the replica is in term %d", term)
			}
			v.restart()
		})
	})
}

// Kinds of replies. Two bytes follow in the script: for the term, and for the index.
const (
	replyCorrect = iota
	replyYes
	replyNo
	replyNoAtOnce // and the leader need not wait before its next message
	replyError
	replyHangUp
	replySilent
	replyTwice
	replyRaw // the rest of the script
	replyKinds
)

// replyScript says how a member replies. After its end, all replies are correct.
type replyScript struct {
	mu     sync.Mutex
	rest   []byte
	mended *atomic.Bool
}

type faultyReply struct {
	kind        byte
	term, index uint64
	raw         []byte
}

// next returns the reply to a request of a term.
func (s *replyScript) next(term uint64) faultyReply {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.rest) < 3 || s.mended.Load() {
		return faultyReply{kind: replyCorrect, term: term}
	}
	r := faultyReply{kind: s.rest[0] % replyKinds, term: term, index: faultyNumber(s.rest[2])}
	if r.kind != replyCorrect && s.rest[1] >= 128 {
		r.term = faultyNumber(s.rest[1])
	}
	if s.rest = s.rest[3:]; r.kind == replyRaw {
		r.raw, s.rest = s.rest, nil
	}
	return r
}

func (r faultyReply) agrees() bool {
	return r.kind == replyCorrect || r.kind == replyYes || r.kind == replyTwice
}

// send sends the encoded reply, or does what its kind says. It reports whether the connection may
// be used further.
func (r faultyReply) send(conn net.Conn, encoded []byte) bool {
	switch r.kind {
	case replyHangUp:
		return false
	case replySilent:
		time.Sleep(time.Second)
		return false
	case replyRaw:
		_, _ = conn.Write(r.raw) // the connection ends anyway
		return false
	case replyTwice:
		_, _ = conn.Write(append(encoded, encoded...))
		return false
	}
	_, err := conn.Write(encoded)
	return err == nil
}

// addFaultyMember serves the peer port of a member until the test ends.
func (v victim) addFaultyMember(i int, raftReplies, controlReplies *replyScript) {
	l := v.listen("127.0.0.1:0")
	identity := peer.Identity{Cluster: "test", Node: v.members[i].ID, Disk: fmt.Sprintf("disk-%d-0", i)}
	port := servePeers(Config{Cluster: "test", Node: identity.Node}, l)
	v.t.Cleanup(func() { port.Close() })
	member, err := port.Open(0, func() peer.Identity { return identity }, nil)
	must(v.t, err)
	v.members[i].PeerAddress = l.Addr().String()
	for kind, serve := range map[peer.Kind]func(net.Conn){
		peer.Raft:    raftReplies.serveRaft,
		peer.Control: controlReplies.serveControl,
	} {
		go func() {
			for {
				conn, err := member.Listener(kind).Accept()
				if err != nil {
					return
				}
				go serve(conn)
			}
		}()
	}
}

func (s *replyScript) serveRaft(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	requests := codec.NewDecoder(in, &codec.MsgpackHandle{})
	for {
		var request struct{ Term, Size uint64 } // of all kinds; a snapshot of this size follows
		if _, err := in.ReadByte(); err != nil || requests.Decode(&request) != nil {
			return
		}
		if _, err := io.CopyN(io.Discard, in, int64(request.Size)); err != nil {
			return
		}
		r := s.next(request.Term)
		var encoded []byte
		out := codec.NewEncoderBytes(&encoded, &codec.MsgpackHandle{})
		out.MustEncode(map[byte]string{replyError: "an error"}[r.kind])
		out.MustEncode(map[string]any{
			"Term":           r.term,
			"LastLog":        r.index,
			"Success":        r.agrees(),
			"Granted":        r.agrees(),
			"NoRetryBackoff": r.kind == replyNoAtOnce,
		})
		if !r.send(conn, encoded) {
			return
		}
	}
}

func (s *replyScript) serveControl(conn net.Conn) {
	defer conn.Close()
	var buffer [controlFrameBytes]byte
	for {
		request, err := readControlFrame(conn, &buffer)
		if err != nil {
			return
		}
		r := s.next(request.term)
		reply := controlFrame{kind: request.kind | controlReply, id: request.id, term: r.term, index: r.index}
		if r.agrees() {
			reply.answer = controlYes
		}
		if !r.send(conn, reply.append(nil)) {
			return
		}
	}
}

// TestReplyCannotUseUpTheTerms: raft takes over the term of a reply to a vote or pre-vote.
func TestReplyCannotUseUpTheTerms(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		v := newVictim(t)
		l := v.listen("127.0.0.1:0")
		port := servePeers(Config{Cluster: "test", Node: "n1"}, l)
		defer port.Close()
		member, err := port.Open(0, func() peer.Identity {
			return peer.Identity{Cluster: "test", Node: "n1", Disk: "disk-1-0"}
		}, nil)
		must(t, err)
		v.members[1].PeerAddress = l.Addr().String()
		v.restart()
		conn, err := member.Listener(peer.Raft).Accept()
		must(t, err)
		defer conn.Close()
		replies := codec.NewEncoder(conn, &codec.MsgpackHandle{})
		must(t, replies.Encode("")) // no error
		must(t, replies.Encode(raft.RequestPreVoteResponse{Term: math.MaxUint64}))
		r := v.running().Raft()
		eventually(t, "a later term", func() bool { return r.CurrentTerm() != 2 })
		if term := r.CurrentTerm(); term > 2*maxTermStep {
			t.Errorf("the replica is in term %d", term)
		}
	})
}

// TestEndlessMessageIsCutOff: raft's decoder keeps all of a message in memory. Only snapshots may
// be longer than the limit.
func TestEndlessMessageIsCutOff(t *testing.T) {
	v := newVictim(t)
	v.prepared = func(_ int, c *Controller) { c.raftConfig.MaxMessageBytes = 1 << 20 }
	v.restart()
	long := make([]byte, 2<<20)
	rest := bytes.NewReader(long)
	v.receive(io.MultiReader(strings.NewReader("\x00\x81\xa6Leader\xc6\x40\x00\x00\x00"), rest))
	if rest.Len() == 0 {
		t.Error("the replica has read all of the message")
	}
	snapshot := faultyStep{stepSnapshot, 2, 9, 2, 1, stateOfData, long}
	v.receive(io.MultiReader(bytes.NewReader(snapshot.message()),
		bytes.NewReader(faultyStep{kind: stepAppend, term: 7}.message())))
	if term := v.running().Raft().CurrentTerm(); term != 7 {
		t.Errorf("the message after a long snapshot was not received: the term is %d", term)
	}
}

// TestDeeplyNestedMessageEndsNobody: a stack overflow in raft's decoder would end the process.
func TestDeeplyNestedMessageEndsNobody(t *testing.T) {
	v := newVictim(t)
	v.receive(strings.NewReader("\x00\x81\xa1x" + strings.Repeat("\x91", 16<<20)))
	v.restart()
}

// TestFaultyMemberEndsNobody sends messages as a member, which raft itself would not survive.
func TestFaultyMemberEndsNobody(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		leader := s.leader()
		s.mustPut("k", "v")
		s.allSee("k", "v")
		follower, faulty := (leader+1)%3, (leader+2)%3
		last, term := s.nodes[follower].raft().LastIndex(), s.nodes[follower].raft().CurrentTerm()
		sender := s.fakePeer(faulty)
		to := raft.ServerID(s.nodes[follower].cfg.ID)
		for _, entry := range []*raft.Log{
			nil,
			{Index: last + 1, Term: term, Type: raft.LogConfiguration, Data: []byte{0xff}},
		} {
			request := s.heartbeat(faulty, term)
			request.PrevLogEntry = last
			request.PrevLogTerm = term
			request.Entries = []*raft.Log{entry}
			request.LeaderCommitIndex = last + 1
			err := sender.AppendEntries(to, raft.ServerAddress(to), request, new(raft.AppendEntriesResponse))
			if err == nil {
				t.Errorf("entry %+v was accepted", entry)
			}
		}
		vote := &raft.RequestVoteRequest{
			RPCHeader:          s.heartbeat(faulty, term).RPCHeader,
			Term:               1<<64 - 1,
			LastLogIndex:       1 << 62,
			LastLogTerm:        1<<64 - 1,
			LeadershipTransfer: true,
		}
		if err := sender.RequestVote(to, raft.ServerAddress(to), vote, new(raft.RequestVoteResponse)); err == nil {
			t.Error("the highest term was accepted")
		}
		s.mustPut("k", "still here")
		s.allSee("k", "still here")
	})
}
