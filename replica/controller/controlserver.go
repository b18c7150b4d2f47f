package controller

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// controlPending limits how many requests from one member may wait for a ReadIndex round or a log
// entry. The limit can be low because a member sends one request on behalf of many readers.
const controlPending = 64

// controlServer answers the control requests of the other members.
type controlServer struct {
	*env
	role       *role
	readIndex  *readIndex
	expiry     *expiry
	slowLeader *slowLeaderCheck
	failover   *failover
	commits    *commitPoints
}

// serve accepts control connections until the listener is closed.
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
		// Setting the deadline fails only on a closed connection, which Write reports.
		_ = conn.SetWriteDeadline(time.Now().Add(controlDialTimeout))
		if _, err := conn.Write(f.append(buffer[:0])); err != nil {
			conn.Close()
		}
	}
	tokens := make(chan struct{}, controlPending)
	replyLater := func(answer func(context.Context) controlFrame) {
		tokens <- struct{}{}
		waiting.Go(func() {
			// The member gives up after ConfirmTimeout, and it closes a connection that stays
			// silent for twice that long. So always reply within ConfirmTimeout.
			ctx, cancel := context.WithTimeout(ctx, s.cfg.Tuning.ConfirmTimeout)
			defer cancel()
			reply(answer(ctx))
			<-tokens
		})
	}
	r := bufio.NewReader(conn)
	var buffer [controlFrameBytes]byte
	for {
		f, err := readControlFrame(r, &buffer)
		if err != nil {
			return
		}
		if f.kind&controlReply != 0 {
			return // a protocol error: this side of the connection never sends requests
		}
		if now, later := s.answer(f, raft.ServerID(conn.Peer.Node)); later != nil {
			replyLater(later)
		} else {
			reply(now)
		}
	}
}

// answer handles a request. It returns either the reply, or, if the reply requires waiting, a
// function that waits and then returns it.
func (s *controlServer) answer(
	f controlFrame, from raft.ServerID,
) (now controlFrame, later func(context.Context) controlFrame) {
	switch f.kind {
	case controlConfirm:
		return s.answerConfirm(f), nil
	case controlStatus:
		return s.answerStatus(f), nil
	case controlLeaderLink:
		return s.slowLeader.answer(f), nil
	case controlSuspicion:
		return s.failover.answer(f, string(from)), nil
	case controlCommit:
		s.commits.learn(commitPoint{leader: string(from), term: f.term, index: f.index})
		return controlFrame{kind: controlCommit | controlReply, id: f.id}, nil
	case controlProbe:
		return controlFrame{kind: controlProbe | controlReply, id: f.id, index: f.index}, nil
	case controlTick:
		return now, func(ctx context.Context) controlFrame { return s.answerTick(ctx, f) }
	}
	if point, mayCount := s.readIndex.pointForAsker(f, from); mayCount {
		return controlFrame{
			kind:   controlReadIndex | controlReply,
			id:     f.id,
			answer: controlWitness,
			term:   point.term,
			index:  point.index,
		}, nil
	}
	return now, func(ctx context.Context) controlFrame { return s.answerReadIndex(ctx, f, from) }
}

// answerConfirm says whether this voter is in exactly the given term. A voter stores a new term
// before it votes in that term. So once a later leader has been elected, no majority can answer yes
// for the old term.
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

// answerStatus says whether this replica is fit to lead.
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

// answerTick has the leader write a log entry with its current time, and says whether that
// succeeded.
func (s *controlServer) answerTick(ctx context.Context, f controlFrame) controlFrame {
	out := controlFrame{kind: controlTick | controlReply, id: f.id}
	if s.role.leading() && s.expiry.awaitTick(ctx, time.Time{}) == nil {
		out.answer = controlYes
	}
	return out
}

// answerReadIndex runs a ReadIndex round on behalf of another replica (rule W6). It refuses a
// replica that was removed from the shard, because that replica would wait for entries that it will
// never get.
func (s *controlServer) answerReadIndex(ctx context.Context, f controlFrame, follower raft.ServerID) controlFrame {
	out := controlFrame{kind: controlReadIndex | controlReply, id: f.id}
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
