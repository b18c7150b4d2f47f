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
//   - G7, failed disk: no message is sent while the disk is full or stalled.
//   - G12, blocked pipeline: a refused or failed message closes the pipeline. Raft stops reading
//     answers after the first failure, but its sending goroutine may continue. That goroutine then
//     blocks forever, and the follower gets nothing more from this leader. A follower whose disk is
//     briefly full is enough to cause this. Once the pipeline is closed, raft continues with one
//     message at a time.
//   - G14, slow catch-up: a follower that lacks more entries than fit into one message gets them
//     outside the pipeline. In the pipeline, raft sends only one message per new entry or commit
//     timeout, however many entries are missing, so the follower would stay behind. If the majority
//     needs that follower, each write would have to wait for later writes. Outside the pipeline,
//     raft sends one message after another until the follower has caught up, and then opens a new
//     pipeline.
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

// newPipeline wraps inner and starts the relay goroutine. That goroutine ends when raft's
// replication loop closes the pipeline.
func newPipeline(t *transport, to raft.ServerID, inner raft.AppendPipeline) *pipeline {
	p := &pipeline{
		AppendPipeline: inner,
		t:              t,
		to:             to,
		answers:        make(chan raft.AppendFuture),
		closed:         make(chan struct{}),
		ended:          make(chan struct{}),
	}
	p.answered = await.NewSignal()
	go p.relay()
	return p
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	if err := cmp.Or(p.t.holdRemoval(p.to, args), p.t.checkDisk(), p.t.checkOldEntries(args)); err != nil {
		return nil, err
	}
	count := len(args.Entries)
	shorten(args)
	// Guard G14: leave the pipeline if the follower is behind. This is skipped during a leadership
	// transfer, which sends one message after another anyway, and which an error would abort.
	if count > 0 && p.t.traffic.transfers.Load() == 0 {
		isFull := count == p.t.cfg.Raft.MaxAppendEntries || len(args.Entries) < count
		if last := args.Entries[len(args.Entries)-1].Index; isFull && last < p.t.logEnd() {
			return nil, fmt.Errorf("%s has fallen behind at entry %d: it will catch up outside the pipeline",
				p.to, last)
		}
	}
	if p.isIdle(args) {
		return nil, p.repeatWhileIdle(args) // raft does not use the future
	}
	return p.send(args, resp)
}

// maxMessagesInFlight is the limit that raft's transport is configured with. That limit cannot be
// changed at run time, so send enforces a lower, variable limit.
const maxMessagesInFlight = 32

// send sends a message, and then waits until the window allows another one. Raft builds the next
// message only after send returns, so that message includes all entries that arrived during the
// wait.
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

// messageBytes limits the entry data in one replication message; a larger entry is sent alone. Raft
// limits only the number of entries, and 64 entries of the maximum size would need more memory than
// a small node has, on both the sender and the receiver.
const messageBytes = 2 << 20

// shorten drops entries from the end of a message that has more than messageBytes of data. No
// entries are lost, because raft inspects the message after it was sent and continues after its
// last entry.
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

// relay passes the follower's answers to raft. Raft stops reading after the first failed answer, so
// relay then closes the pipeline (guard G12).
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
		// Hold the reply even after an error, because raft counts a successful response regardless
		// of the error.
		p.t.early.holdReply(answer.Request(), answer.Response())
		last := answer.Error() != nil || !answer.Response().Success || answer.Response().Term > answer.Request().Term
		if !last {
			p.t.contacts.answered(p.to, answer.Request(), answer.Start())
			p.t.followers.noteReply(p.to, answer.Request(), answer.Response(), answer.Start())
		}
		select {
		case p.answers <- answer:
		case <-p.closed:
			return
		}
		if last {
			// Closing unblocks raft's sending goroutine. Raft closes the pipeline again later,
			// which is harmless.
			_ = p.AppendPipeline.Close()
			return
		}
	}
}
