package raftguard

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
)

// pipeline is raft's pipeline of replication messages to one follower, with three guards:
//
//   - G7, failed disk: while the disk is not ok no message goes out.
//   - G12, blocked pipeline: a refused or failed message ends the pipeline. Raft stops reading
//     answers at the first that is not a success, while its sender may go on. The sender then waits
//     for ever, and the follower gets nothing more from this leader. A follower whose disk is full
//     for a moment is enough. When the pipeline is closed, raft goes on message by message.
//   - G14, slow catch-up: a follower that lacks more than one message gets its entries outside the
//     pipeline. In the pipeline raft sends one message for each new entry or commit timeout,
//     however many are missing; so the follower stays behind. If the majority needs it, each write
//     waits for later ones. Message by message, raft goes on until nothing is missing, and then
//     opens a pipeline again.
type pipeline struct {
	raft.AppendPipeline
	t       *transport
	to      raft.ServerID
	answers chan raft.AppendFuture
	once    sync.Once
	closed  chan struct{}
	ended   chan struct{} // closed when relay has ended

	inFlight atomic.Int32 // messages without an answer
	answered await.Signal
}

// newPipeline starts one goroutine. Owner: raft's replicate, which ends it by Close.
func newPipeline(t *transport, to raft.ServerID, inner raft.AppendPipeline) *pipeline {
	p := &pipeline{AppendPipeline: inner, t: t, to: to, answers: make(chan raft.AppendFuture), closed: make(chan struct{}), ended: make(chan struct{})}
	p.answered = await.NewSignal()
	go p.relay()
	return p
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := cmp.Or(p.t.holdRemoval(p.to, args), p.t.checkDisk(), p.t.checkOldEntries(args)); err != nil {
		return nil, err
	}
	count := len(args.Entries)
	shorten(args)
	// A transfer of leadership asks for one message after the other, and an error would end it.
	if count > 0 && p.t.traffic.transfers.Load() == 0 {
		isFull := count == p.t.cfg.Raft.MaxAppendEntries || len(args.Entries) < count
		if last := args.Entries[len(args.Entries)-1].Index; isFull && last < p.t.logEnd() {
			return nil, fmt.Errorf("%s has fallen behind at entry %d: raft brings it up outside the pipeline", p.to, last)
		}
	}
	if p.isIdle(args) {
		return nil, p.repeatWhileIdle(args) // raft does not use the future
	}
	return p.send(args, resp)
}

// maxMessagesInFlight is raft's own limit. It cannot change, so send applies a lower one.
const maxMessagesInFlight = 32

// send sends a message, and waits until the next one may follow. Raft makes that one afterwards, so
// it has all entries that came meanwhile.
func (p *pipeline) send(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.inFlight.Add(1)
	future, err := p.AppendPipeline.AppendEntries(args, resp)
	for err == nil && int(p.inFlight.Load()) >= p.t.cfg.MessagesInFlight(string(p.to)) {
		select {
		case <-p.answered:
		case <-p.ended:
			err = raft.ErrPipelineShutdown
		}
	}
	return future, err
}

// messageBytes is the most data in one replication message, in bytes; a larger entry is sent alone.
// Raft counts entries only, and 64 of the largest need more memory than a small node has, at both
// ends.
const messageBytes = 2 << 20

// shorten removes entries from a message that has too much data. Raft looks at the message after it
// was sent, and continues after its last entry.
func shorten(args *raft.AppendEntriesRequest) {
	size := 0
	for i, l := range args.Entries {
		size += len(l.Data)
		if size > messageBytes && i > 0 {
			clear(args.Entries[i:])
			args.Entries = args.Entries[:i]
			return
		}
	}
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}

// relay gives answers to raft, and ends the pipeline after the first at which raft stops reading.
func (p *pipeline) relay() {
	defer close(p.ended)
	inner := p.AppendPipeline.Consumer()
	for {
		var answer raft.AppendFuture
		select {
		case answer = <-inner:
		case <-p.closed:
			return
		}
		p.inFlight.Add(-1)
		p.answered.Send()
		p.t.early.holdReply(answer.Request(), answer.Response()) // raft counts it even with an error
		last := answer.Error() != nil || !answer.Response().Success || answer.Response().Term > answer.Request().Term
		if !last {
			p.t.contacts.answered(p.to, answer.Request(), answer.Start())
		}
		select {
		case p.answers <- answer:
		case <-p.closed:
			return
		}
		if last {
			// frees the sender; raft closes it again, which does nothing
			_ = p.AppendPipeline.Close()
			return
		}
	}
}
