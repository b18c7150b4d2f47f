package controller

import (
	"bufio"
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// controlPending is how many ReadIndex requests of one member may wait. A member sends one for many
// readers, so few are needed.
const controlPending = 64

// serveControl answers the control requests of the other members. It ends with the listener.
func (c *Controller) serveControl() {
	listener := c.endpoint.Listener(peer.Control)
	var sessions sync.WaitGroup
	defer sessions.Wait()
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		sessions.Add(1)
		go func() {
			defer sessions.Done()
			c.serveControlConn(conn.(*peer.Conn))
		}()
	}
}

func (c *Controller) serveControlConn(conn *peer.Conn) {
	ctx, cancel := context.WithCancel(c.ctx)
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
			reply(c.answerConfirm(f))
		case controlStatus:
			reply(c.answerStatus(f))
		case controlLeaderLink:
			reply(c.slowLeader.answer(f))
		case controlProbe:
			reply(controlFrame{kind: controlProbe | controlReply, id: f.id, index: f.index})
		case controlReadIndex:
			tokens <- struct{}{}
			waiting.Add(1)
			go func() {
				defer waiting.Done()
				reply(c.answerReadIndex(ctx, f, raft.ServerID(conn.Peer.Node)))
				<-tokens
			}()
		default:
			return // a reply, which nobody has asked for on this connection
		}
	}
}

// answerConfirm says whether this voter is in exactly the given term. A voter stores a term before
// it votes in it. So once a later leader was elected, no majority answers yes any more.
func (c *Controller) answerConfirm(f controlFrame) controlFrame {
	out := controlFrame{kind: controlConfirm | controlReply, id: f.id, index: store.LogFormat}
	if r := c.raft(); r != nil {
		out.term = r.CurrentTerm()
		if out.term == f.term {
			out.answer = controlYes
		}
	}
	return out
}

// answerStatus says whether this node could lead.
func (c *Controller) answerStatus(f controlFrame) controlFrame {
	out := controlFrame{kind: controlStatus | controlReply, id: f.id}
	if r := c.raft(); r != nil {
		out.term, out.index = r.CurrentTerm(), r.LastIndex()
		if c.isFitToLead(r) {
			out.answer = controlYes
		}
	}
	return out
}

func (c *Controller) isFitToLead(r *raft.Raft) bool {
	return c.disk.State() == raftstore.DiskOK && !c.disk.Slow() && !c.draining.Load() && r.State() != raft.Shutdown
}

// answerReadIndex returns the index that the reads of a follower must wait for. It takes at most
// ConfirmTimeout: the follower waits no longer, and closes a connection without any reply for twice
// that time. A replica that was removed is refused: it would wait for entries that it never gets.
func (c *Controller) answerReadIndex(ctx context.Context, f controlFrame, follower raft.ServerID) controlFrame {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	out := controlFrame{kind: controlReadIndex | controlReply, id: f.id}
	if f.index == readAfterTick && (!c.Leading() || c.awaitTick(ctx, time.Time{}) != nil) {
		return out
	}
	point, err := c.leaderReads.wait(ctx)
	switch g := c.group.Load(); {
	case err != nil && err.Code != wire.CodeMisdirected:
	case err != nil || g == nil || !g.stillReplicates(point.term, follower):
		out.answer = controlNoFollower
	default:
		out.answer, out.term, out.index = controlYes, point.term, point.index
	}
	return out
}
