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

// Traffic is what the transports of a replica share. It outlives them.
type Traffic struct {
	ReceivedBytes atomic.Uint64 // of raft's requests
	SentSnapshots SentSnapshots

	idleEnded await.Broadcast // fires when the log has new entries, and when a transfer begins
	transfers atomic.Int32    // of leadership, under way
}

// transport is raft's NetworkTransport with guards. Incoming messages pass them in relay. Outgoing
// ones pass holdRemoval, checkDisk and checkOldEntries.
//
// It also repeats failed replication messages as long as this node leads. Raft itself would wait up
// to 10 s after repeated failures, also when the follower is well again.
type transport struct {
	*raft.NetworkTransport
	cfg      *Config
	traffic  *Traffic
	raft     *lateRaft
	log      guardedLog
	early    *earlyLog // inside log
	stream   *streamLayer
	stop     chan struct{} // closed when raft has stopped
	inbound  chan raft.RPC
	contacts *contacts
	check    messageCheck // of relay
}

const replicateRetry = 50 * time.Millisecond

func newTransport(cfg *Config, traffic *Traffic, log guardedLog, early *earlyLog, started *lateRaft) *transport {
	stream := newStreamLayer(cfg, &traffic.ReceivedBytes)
	inner := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: stream, MaxPool: keptConnections, MaxRPCsInFlight: maxMessagesInFlight, Timeout: cfg.RPCTimeout, Logger: NewLogger(cfg.Logger).Named("transport"),
	})
	return &transport{
		NetworkTransport: inner, cfg: cfg, traffic: traffic, raft: started, log: log, early: early, stream: stream,
		stop: make(chan struct{}), inbound: make(chan raft.RPC), contacts: newContacts(cfg.Raft.LeaderLeaseTimeout),
	}
}

// SetHeartbeatHandler ignores the handler, so heartbeats go through raft's main loop like all
// messages (guard G1, heartbeat race). The handler changes the term beside the main loop, and
// replicas can diverge (hashicorp/raft#695).
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer implements raft.Transport. relay fills the channel.
func (t *transport) Consumer() <-chan raft.RPC { return t.inbound }

// relay gives incoming messages to raft, except those that it answers itself, until stop is closed.
// Instance.Close waits for it.
func (t *transport) relay() {
	inner := t.NetworkTransport.Consumer()
	for {
		select {
		case <-t.stop:
			return
		case rpc := <-inner:
			if t.early.refuseUnsynced(rpc) {
				continue
			}
			if t.refuseNonsense(rpc) || t.cfg.Refuse(rpc) || t.answerLateSnapshot(rpc) || t.refusePreVote(rpc) || t.rejectTimeoutNow(rpc) || refuseLaterTerm(rpc) || t.refuseEntriesAtCandidate(rpc) {
				continue
			}
			if _, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
				rpc.Reader = snapshotReader{rpc.Reader, t.stream, t.cfg.RPCTimeout}
			}
			t.openVote(rpc)
			limitCommitIndex(rpc) // first: the next calls may remove the previous index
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

// awaitMainLoop waits until raft has finished the message before this one, or has stopped. Raft
// takes one message at a time, and refuses one without a header silently. The caller must have
// given it that message.
func (t *transport) awaitMainLoop() { t.giveToMainLoop(nil) }

// giveToMainLoop gives raft a message whose answer nobody reads, unless raft has stopped.
func (t *transport) giveToMainLoop(command any) {
	select {
	case t.inbound <- raft.RPC{Command: command, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-t.stop:
	}
}

// answerUnread answers a message with a snapshot that is not used. Whatever the answer, the
// snapshot must be read from the connection first.
func answerUnread(rpc raft.RPC, response any, err error) {
	go func() { // one for each such connection; ends with it
		_, _ = io.Copy(io.Discard, rpc.Reader)
		rpc.Respond(response, err)
	}()
}

// logEnd is the index of the last entry, pending or stored (R6). An entry is stored before it stops
// being pending, so the order of the calls matters.
func (t *transport) logEnd() uint64 { return max(t.early.lastPending(), t.cfg.Stores.Log.Stored()) }

// checkDisk lets no message out while the disk is full or stalled, so that the others elect a new
// leader. The one exception is Instance.SendTimeoutNow.
func (t *transport) checkDisk() error {
	if t.cfg.Disk.State() != raftstore.DiskOK {
		return errDiskNotOK
	}
	return nil
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	shorten(args)
	if isHeartbeat(args) && !t.holdHeartbeat(id, args.Term) {
		*resp = raft.AppendEntriesResponse{Term: args.Term} // raft would log an error
		return nil
	}
	for {
		err := cmp.Or(t.holdRemoval(id, args), t.checkDisk(), t.checkOldEntries(args))
		if err == nil {
			*resp = raft.AppendEntriesResponse{}
			sent := time.Now()
			err = t.NetworkTransport.AppendEntries(id, target, args, resp)
			t.early.holdReply(args, resp)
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

// storageRefused reports whether a follower's answer says that it could not store entries which fit
// its log.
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
func (t *transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.checkDisk(); err != nil {
		return err
	}
	if t.isTermOver(args.Term) { // the follower could receive all of it, only to refuse it (G15)
		return errTermOver
	}
	return t.traffic.SentSnapshots.track(string(id), args.Size, data, func(data io.Reader) error {
		return t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
	})
}
