package controller

import (
	"cmp"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// errDiskNotOK refuses outgoing raft messages while the disk is not ok (guard G7).
var errDiskNotOK = errors.New("this node's disk is not ok: its raft messages are held back")

var errLaterTerm = errors.New("the message brings entries of a later term: its sender is no longer the leader")

var errNotLeader = errors.New("only the leader may tell a follower to start an election")

// raftTransport is raft's NetworkTransport with these guards:
//
//   - G1: it ignores raft's heartbeat handler, so heartbeats go through raft's main loop like all
//     messages. The handler changes the term beside the main loop, and replicas can diverge
//     (hashicorp/raft#695).
//   - G5: a late snapshot, all of whose entries are here, is answered but not installed
//     (latesnapshot.go).
//   - G7: while the disk is full or stalled no message goes out, so that the others elect a new
//     leader. The one exception tells them to do so at once (successor.go). A pre-vote is refused
//     if the vote could not be stored.
//   - G9: a vote does not depend on which members this replica knows.
//   - G15: entries and snapshots of a later term than their message are refused.
//   - G17: entries may follow one that a snapshot has replaced (logstart.go).
//   - G18: no uncommitted entries from before an installed snapshot go out (oldentries.go).
//   - G19: a message commits no entries after its own (oldentries.go).
//   - G21: entries that are applied here are not stored again (logstart.go).
//   - G22: a candidate takes no entries and no snapshot (candidate.go).
//
// It also repeats failed replication messages as long as this node leads. Raft itself would wait up
// to 10 s after repeated failures, also when the follower is well again.
type raftTransport struct {
	*raft.NetworkTransport
	g        *group
	inbound  chan raft.RPC
	contacts *contacts
	check    messageCheck // of relay
}

const replicateRetry = 50 * time.Millisecond

func newRaftTransport(g *group, inner *raft.NetworkTransport) *raftTransport {
	return &raftTransport{NetworkTransport: inner, g: g, inbound: make(chan raft.RPC), contacts: newContacts(g.c.cfg.Tuning.LeaderLeaseTimeout)}
}

// SetHeartbeatHandler is guard G1.
func (t *raftTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer implements raft.Transport. relay fills the channel.
func (t *raftTransport) Consumer() <-chan raft.RPC { return t.inbound }

// relay gives incoming messages to raft, except those that it answers itself, until stop is closed.
// group.close waits for it.
func (t *raftTransport) relay(stop <-chan struct{}) {
	inner := t.NetworkTransport.Consumer()
	for {
		select {
		case <-stop:
			return
		case rpc := <-inner:
			if t.refuseNonsense(rpc) || t.g.c.slowLeader.refuse(rpc) || t.answerLateSnapshot(rpc) || t.refusePreVote(rpc) || t.rejectTimeoutNow(rpc) || refuseLaterTerm(rpc) || t.refuseEntriesAtCandidate(rpc) {
				continue
			}
			if _, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
				rpc.Reader = snapshotReader{rpc.Reader, t.g.stream, t.g.c.cfg.Tuning.RPCTimeout}
			}
			t.openVote(rpc)
			limitCommitIndex(rpc) // first: the next calls may remove the previous index
			t.skipApplied(rpc)
			t.matchBeforeLog(rpc)
			select {
			case t.inbound <- t.g.withSnapshotCheck(rpc):
			case <-stop:
				return
			}
		}
	}
}

// awaitMainLoop waits until raft has finished the message before this one, or has stopped. Raft
// takes one message at a time, and refuses one without a header silently. The caller must have
// given it that message.
func (t *raftTransport) awaitMainLoop() { t.giveToMainLoop(nil) }

// giveToMainLoop gives raft a message whose answer nobody reads, unless raft has stopped.
func (t *raftTransport) giveToMainLoop(command any) {
	select {
	case t.inbound <- raft.RPC{Command: command, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-t.g.stop:
	}
}

// refuseLaterTerm refuses entries, or a snapshot, of a later term than the message that brings them
// (guard G15). A deposed leader may send such a message: its replication reads the log beside
// raft's main loop, which already has entries of the next leader. Raft would store them before it
// knows of their term; after a restart that looks like a lost term (see raftstore,
// hardState.check).
func refuseLaterTerm(rpc raft.RPC) bool {
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if n := len(request.Entries); n == 0 || request.Entries[n-1].Term <= request.Term {
			// the last entry has the highest term
			return false
		}
		rpc.Respond(nil, errLaterTerm)
	case *raft.InstallSnapshotRequest:
		if request.LastLogTerm <= request.Term {
			return false
		}
		answerUnread(rpc, nil, errLaterTerm)
	default:
		return false
	}
	return true
}

// answerUnread answers a message with a snapshot that is not used. Whatever the answer, the
// snapshot must be read from the connection first.
func answerUnread(rpc raft.RPC, response any, err error) {
	go func() { // one for each such connection; ends with it
		_, _ = io.Copy(io.Discard, rpc.Reader)
		rpc.Respond(response, err)
	}()
}

func (t *raftTransport) checkDisk() error {
	if t.g.c.disk.State() != raftstore.DiskOK {
		return errDiskNotOK
	}
	return nil
}

// AppendEntries implements raft.Transport.
func (t *raftTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	shorten(args)
	if isHeartbeat(args) && !t.holdHeartbeat(id, args.Term) {
		*resp = raft.AppendEntriesResponse{Term: args.Term} // raft would log an error
		return nil
	}
	for {
		err := cmp.Or(t.checkDisk(), t.checkOldEntries(args))
		if err == nil {
			*resp = raft.AppendEntriesResponse{}
			sent := time.Now()
			err = t.NetworkTransport.AppendEntries(id, target, args, resp)
			if err == nil && resp.Success && !isHeartbeat(args) {
				t.contacts.answered(id, args, sent)
			}
			if err == nil && !storageRefused(args, resp) {
				return nil
			}
		}
		if isHeartbeat(args) || !t.g.stillReplicates(args.Term, id) {
			return err
		}
		select {
		case <-t.g.stop:
			return err
		case <-time.After(replicateRetry):
		}
	}
}

// storageRefused reports whether a follower's answer says that it could not store entries which fit
// its log.
func storageRefused(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	return !resp.Success && !resp.NoRetryBackoff && resp.Term == args.Term
}

func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

// AppendEntriesPipeline implements raft.Transport.
func (t *raftTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	if err := t.checkDisk(); err != nil {
		return nil, err
	}
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return newRaftPipeline(t, id, inner), nil
}

// InstallSnapshot implements raft.Transport.
func (t *raftTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.checkDisk(); err != nil {
		return err
	}
	return t.g.c.sentSnapshots.track(string(id), args.Size, data, func(data io.Reader) error {
		return t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
	})
}
