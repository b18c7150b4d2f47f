package controller

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/wire"
)

// controlPending is how many ReadIndex requests of one member may wait. A member sends one for many
// readers, so few are needed.
const controlPending = 64

// controlServer answers the control requests of the other members.
type controlServer struct {
	*env
	role       *role
	readIndex  *readIndex
	expiry     *expiry
	slowLeader *slowLeaderCheck
}

// serve ends with the listener.
func (s *controlServer) serve(listener net.Listener) {
	var sessions sync.WaitGroup
	defer sessions.Wait()
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		sessions.Go(func() { s.serveConn(conn.(*peer.Conn)) })
	}
}

func (s *controlServer) serveConn(conn *peer.Conn) {
	ctx, cancel := context.WithCancel(s.ctx)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel()
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	var write sync.Mutex
	reply := func(f controlFrame) {
		write.Lock()
		defer write.Unlock()
		var buffer [controlFrameBytes]byte
		// fails only on a closed connection
		_ = conn.SetWriteDeadline(time.Now().Add(controlDialTimeout))
		if _, err := conn.Write(f.append(buffer[:0])); err != nil {
			conn.Close()
		}
	}
	tokens := make(chan struct{}, controlPending)
	r := bufio.NewReader(conn)
	var buffer [controlFrameBytes]byte
	for {
		f, err := readControlFrame(r, &buffer)
		if err != nil {
			return
		}
		switch f.kind {
		case controlConfirm:
			reply(s.answerConfirm(f))
		case controlStatus:
			reply(s.answerStatus(f))
		case controlLeaderLink:
			reply(s.slowLeader.answer(f))
		case controlProbe:
			reply(controlFrame{kind: controlProbe | controlReply, id: f.id, index: f.index})
		case controlReadIndex:
			tokens <- struct{}{}
			waiting.Go(func() {
				reply(s.answerReadIndex(ctx, f, raft.ServerID(conn.Peer.Node)))
				<-tokens
			})
		default:
			return // a reply, which nobody has asked for on this connection
		}
	}
}

// answerConfirm says whether this voter is in exactly the given term. A voter stores a term before
// it votes in it. So once a later leader was elected, no majority answers yes any more.
func (s *controlServer) answerConfirm(f controlFrame) controlFrame {
	out := controlFrame{kind: controlConfirm | controlReply, id: f.id}
	if r := s.guard.Raft(); r != nil {
		out.term = r.CurrentTerm()
		if out.term == f.term {
			out.answer = controlYes
		}
	}
	return out
}

// answerStatus says whether this node could lead.
func (s *controlServer) answerStatus(f controlFrame) controlFrame {
	out := controlFrame{kind: controlStatus | controlReply, id: f.id}
	if r := s.guard.Raft(); r != nil {
		out.term, out.index = r.CurrentTerm(), r.LastIndex()
		if s.role.isFitToLead(r) {
			out.answer = controlYes
		}
	}
	return out
}

// answerReadIndex returns the index that the reads of a follower must wait for. It takes at most
// ConfirmTimeout: the follower waits no longer, and closes a connection without any reply for twice
// that time. A replica that was removed is refused: it would wait for entries that it never gets.
func (s *controlServer) answerReadIndex(ctx context.Context, f controlFrame, follower raft.ServerID) controlFrame {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	out := controlFrame{kind: controlReadIndex | controlReply, id: f.id}
	if f.index == readAfterTick && (!s.role.leading() || s.expiry.awaitTick(ctx, time.Time{}) != nil) {
		return out
	}
	point, err := s.readIndex.leaderReads.wait(ctx)
	switch {
	case err != nil && err.Code != wire.CodeMisdirected:
	case err != nil || !raftguard.Replicates(s.guard.Raft(), point.term, follower):
		out.answer = controlNoFollower
	default:
		out.answer, out.term, out.index = controlYes, point.term, point.index
	}
	return out
}
