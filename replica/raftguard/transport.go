package raftguard

import (
	"cmp"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// errDiskNotOK refuses outgoing raft messages while the disk is not ok (guard G7, failed disk).
var errDiskNotOK = errors.New("this node's disk is not ok: its raft messages are held back")

// Traffic holds the state that a replica's transports share. It survives when the raft instance and
// its transport are replaced.
type Traffic struct {
	ReceivedBytes atomic.Uint64 // total size of the Raft requests received

	disconnected await.Broadcast // fires when a connection from another member has ended
	idleEnded    await.Broadcast // fires when the log has new entries, and when a transfer begins
	transfers    atomic.Int32    // the number of leadership transfers in progress
}

// transport adds the guards to raft's NetworkTransport. Incoming messages pass through the guards
// in relay. Outgoing messages pass through holdRemoval, checkDisk and checkOldEntries.
//
// It also retries failed replication messages for as long as this replica is the leader. Raft
// itself would back off for up to 10 s after repeated failures, even if the follower has recovered
// in the meantime.
type transport struct {
	*raft.NetworkTransport
	cfg       *Config
	traffic   *Traffic
	raft      *lateRaft
	log       guardedLog
	early     *earlyLog // the earlyLog that log wraps
	stream    *streamLayer
	stop      chan struct{} // closed when raft has stopped
	inbound   chan raft.RPC
	contacts  *contacts
	followers *followers
	calls     chan func()  // functions that relay runs between two messages
	check     messageCheck // used only by relay
}

const replicateRetry = 50 * time.Millisecond

func newTransport(
	cfg *Config, traffic *Traffic, log guardedLog, early *earlyLog, followers *followers, started *lateRaft,
) *transport {
	stream := newStreamLayer(cfg, traffic)
	inner := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          stream,
		MaxPool:         keptConnections,
		MaxRPCsInFlight: maxMessagesInFlight,
		Timeout:         0, // the connections have their own deadlines; see conn.go
		Logger:          NewLogger(cfg.Logger).Named("transport"),
	})
	return &transport{
		NetworkTransport: inner, cfg: cfg, traffic: traffic, raft: started, log: log, early: early, stream: stream,
		stop: make(chan struct{}), inbound: make(chan raft.RPC), contacts: newContacts(cfg.Raft.LeaderLeaseTimeout),
		followers: followers, calls: make(chan func()),
	}
}

// SetHeartbeatHandler ignores the handler, so that heartbeats go through raft's main loop like all
// other messages (guard G1, heartbeat race). Raft's handler changes the term concurrently with the
// main loop, which can make replicas diverge (hashicorp/raft#695).
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer implements raft.Transport. relay fills the channel.
func (t *transport) Consumer() <-chan raft.RPC { return t.inbound }

// relay runs the guards on each incoming message, and passes the message to raft unless a guard has
// answered it. It returns when stop is closed; Instance.Close waits for that.
func (t *transport) relay() {
	inner := t.NetworkTransport.Consumer()
	for {
		select {
		case <-t.stop:
			return
		case call := <-t.calls:
			call()
		case rpc := <-inner:
			if t.early.refuseUnsynced(rpc) {
				continue
			}
			if t.refuseNonsense(rpc) || t.cfg.Refuse(rpc) || t.answerLateSnapshot(rpc) || t.refusePreVote(rpc) ||
				t.rejectTimeoutNow(rpc) || refuseLaterTerm(rpc) || t.refuseEntriesAtCandidate(rpc) {
				continue
			}
			t.openVote(rpc)
			limitCommitIndex(rpc) // must come first, because the next two calls may clear PrevLogEntry
			t.skipApplied(rpc)
			t.matchBeforeLog(rpc)
			select {
			case t.inbound <- t.withSnapshotCheck(rpc):
			case <-t.stop:
				return
			}
		}
	}
}

// awaitMainLoop waits until raft has finished processing the last message that the caller gave it,
// or has stopped. It works by sending a dummy message: raft takes only one message at a time, and
// silently refuses a message that has no header.
func (t *transport) awaitMainLoop() { t.giveToMainLoop(nil) }

// giveToMainLoop gives raft a message whose answer nobody reads, unless raft has stopped.
func (t *transport) giveToMainLoop(command any) {
	select {
	case t.inbound <- raft.RPC{Command: command, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-t.stop:
	}
}

// answerUnread answers an InstallSnapshot message whose snapshot is not going to be installed. It
// discards the snapshot first, because the snapshot must be read from the connection before any
// answer is sent.
func answerUnread(rpc raft.RPC, response any, err error) {
	go func() { // at most one goroutine per connection, which ends when the connection does
		_, _ = io.Copy(io.Discard, rpc.Reader)
		rpc.Respond(response, err)
	}()
}

// logEnd returns the index of the last entry, whether it is pending or stored (rule R6). It must
// read the pending entries first. An entry is stored before it stops being pending, so in the other
// order both calls could miss it.
func (t *transport) logEnd() uint64 { return max(t.early.lastPending(), t.cfg.Stores.Log.Stored()) }

// checkDisk returns an error while the disk is full or stalled. The transport then sends no
// messages, so that the other replicas elect a new leader. Only Instance.SendTimeoutNow skips this
// check.
func (t *transport) checkDisk() error {
	if t.cfg.Disk.State() != raftstore.DiskOK {
		return errDiskNotOK
	}
	return nil
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	shorten(args)
	if isHeartbeat(args) && !t.holdHeartbeat(id, args.Term) {
		// drop the heartbeat without returning an error, which raft would log
		*resp = raft.AppendEntriesResponse{Term: args.Term}
		return nil
	}
	for {
		err := cmp.Or(t.holdRemoval(id, args), t.checkDisk(), t.checkOldEntries(args))
		if err == nil {
			*resp = raft.AppendEntriesResponse{}
			sent := time.Now()
			err = t.NetworkTransport.AppendEntries(id, target, args, resp)
			t.early.holdReply(args, resp)
			if err == nil {
				t.followers.noteReply(id, args, resp, sent)
			}
			if err == nil && resp.Success && !isHeartbeat(args) {
				t.contacts.answered(id, args, sent)
			}
			if err == nil && !storageRefused(args, resp) {
				return nil
			}
		}
		if isHeartbeat(args) || !Replicates(t.raft.Load(), args.Term, id) {
			return err
		}
		select {
		case <-t.stop:
			return err
		case <-time.After(replicateRetry):
		}
	}
}

// storageRefused reports whether a follower refused entries because it could not store them, rather
// than because they do not match its log or have an old term.
func storageRefused(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	return !resp.Success && !resp.NoRetryBackoff && resp.Term == args.Term
}

func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

// AppendEntriesPipeline implements raft.Transport.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	if err := t.checkDisk(); err != nil {
		return nil, err
	}
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return newPipeline(t, id, inner), nil
}

// InstallSnapshot implements raft.Transport.
func (t *transport) InstallSnapshot(
	id raft.ServerID,
	target raft.ServerAddress,
	args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	if err := t.checkDisk(); err != nil {
		return err
	}
	// Send nothing if the term is over, because the follower might receive the whole snapshot only
	// to refuse it (guard G15).
	if t.isTermOver(args.Term) {
		return errTermOver
	}
	var err error
	t.followers.trackSnapshot(id, args, data, func(data io.Reader) bool {
		err = t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
		return err == nil && resp.Success
	})
	return err
}
