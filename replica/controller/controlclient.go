package controller

import (
	"bufio"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/raftguard"
)

const (
	controlQueue       = 1024
	controlDialTimeout = time.Second
)

// controlReplyTo receives the reply to a control request. ok is false if no reply will come.
type controlReplyTo func(reply controlFrame, ok bool)

type controlRequest struct {
	frame controlFrame
	reply controlReplyTo
}

// controlPeers holds the control connections to the other replicas (see controlKind). Each
// connection is opened when it is first needed.
type controlPeers struct {
	*env
	role   *role
	dialer *dialer
	mu     sync.RWMutex
	byID   map[string]*controlPeer
}

// get returns the control connection to a replica.
func (ps *controlPeers) get(id string) *controlPeer {
	ps.mu.RLock()
	p := ps.byID[id]
	ps.mu.RUnlock()
	if p != nil {
		return p
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p := ps.byID[id]; p != nil {
		return p
	}
	if ps.ctx.Err() != nil {
		return &controlPeer{id: id} // the controller is closing; with a nil queue, every send fails immediately
	}
	p = &controlPeer{id: id, queue: make(chan controlRequest, controlQueue)}
	ps.byID[id] = p
	ps.life.tasks.Go(func() { p.run(ps.ctx, ps.dialer, controlTimeout(ps.cfg.Tuning)) })
	return p
}

// others returns the connections to all other voters.
func (ps *controlPeers) others() []*controlPeer {
	var others []*controlPeer
	for _, id := range raftguard.Voters(ps.role.servers()) {
		if id != ps.cfg.ID {
			others = append(others, ps.get(id))
		}
	}
	return others
}

// canLead asks a member whether it is fit to lead.
func (ps *controlPeers) canLead(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, ps.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	reply, ok := ps.get(id).call(ctx, controlFrame{kind: controlStatus})
	return ok && reply.answer == controlYes
}

// majorityIsUp reports whether enough other voters are reachable and healthy to elect this replica.
func (ps *controlPeers) majorityIsUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, ps.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	others := ps.others()
	isUp := func(_ string, reply controlFrame) bool { return reply.answer == controlYes }
	return poll(ctx, others, (len(others)+1)/2, controlFrame{kind: controlStatus}, isUp)
}

// poll sends a request to all peers, and reports whether at least missing of them agree before ctx
// ends.
func poll(ctx context.Context, peers []*controlPeer, missing int, request controlFrame, agrees agreement) bool {
	answers := make(chan bool, len(peers))
	for _, other := range peers {
		other.send(request, func(reply controlFrame, ok bool) { answers <- ok && agrees(other.id, reply) })
	}
	for left := len(peers); left > 0 && missing > 0; left-- {
		select {
		case counts := <-answers:
			if counts {
				missing--
			}
		case <-ctx.Done():
			return false
		}
	}
	return missing == 0
}

// controlPeer sends control requests to one member over a single connection, which it dials when
// there is something to send. Its goroutine, run, ends when the controller closes.
type controlPeer struct {
	id    string // the member's replica id
	queue chan controlRequest
	slow  atomic.Bool // the member was late with its last confirmation, so askVoters prefers other members
}

// send queues a request. reply is called exactly once: normally from another goroutine, but from
// the caller's goroutine if the queue is full. reply must not block.
func (p *controlPeer) send(f controlFrame, reply controlReplyTo) {
	select {
	case p.queue <- controlRequest{f, reply}:
	default:
		reply(controlFrame{}, false)
	}
}

// call sends a request and waits for the reply, or until ctx ends.
func (p *controlPeer) call(ctx context.Context, f controlFrame) (controlFrame, bool) {
	answered := make(chan controlFrame, 1)
	p.send(f, func(reply controlFrame, ok bool) {
		if ok {
			answered <- reply
		}
		close(answered)
	})
	select {
	case reply, ok := <-answered:
		return reply, ok
	case <-ctx.Done():
		return controlFrame{}, false
	}
}

func (p *controlPeer) run(ctx context.Context, d *dialer, timeout time.Duration) {
	for {
		select {
		case <-ctx.Done():
			p.failQueued()
			return
		case first := <-p.queue:
			dialCtx, cancel := context.WithTimeout(ctx, controlDialTimeout)
			conn, err := d.dial(dialCtx, peer.Control, p.id)
			cancel()
			if err != nil {
				first.reply(controlFrame{}, false)
				p.failQueued() // dialing would fail for the queued requests, too
				continue
			}
			newControlSession(conn, timeout).run(ctx, first, p.queue)
		}
	}
}

func (p *controlPeer) failQueued() {
	for {
		select {
		case r := <-p.queue:
			r.reply(controlFrame{}, false)
		default:
			return
		}
	}
}

// controlSession is one connection with the requests that wait for replies.
//
// A connection can die without any error if the peer's address has disappeared or a middlebox has
// dropped its state, because small frames still fit into the kernel's send buffer. A session is
// therefore closed if it has unanswered requests and receives no reply for the duration of timeout.
// The next request dials again. A live peer always answers sooner (see controlTimeout).
type controlSession struct {
	conn    net.Conn
	timeout time.Duration
	mu      struct {
		sync.Mutex
		next    uint64
		pending map[uint64]controlReplyTo
		broken  bool
	}
	ended chan struct{} // closed when the reader has ended
}

// controlTimeout is twice the longest time that a live peer takes to reply (see serveConn).
// Together with controlDialTimeout, it limits how long reads must do without a voter whose
// connection has died. For a paused peer, only one dial runs at a time; it takes at most
// controlDialTimeout, and happens only while there are requests for that peer.
func controlTimeout(t Tuning) time.Duration { return 2 * t.ConfirmTimeout }

func newControlSession(conn net.Conn, timeout time.Duration) *controlSession {
	s := &controlSession{conn: conn, timeout: timeout, ended: make(chan struct{})}
	s.mu.pending = map[uint64]controlReplyTo{}
	return s
}

// run writes requests until the connection breaks, is silent for too long, or ctx ends. Then all
// waiting requests fail.
func (s *controlSession) run(ctx context.Context, first controlRequest, queue <-chan controlRequest) {
	go s.read()
	w := bufio.NewWriter(s.conn)
	var buffer [controlFrameBytes]byte
	write := func(r controlRequest) bool {
		id, ok := s.register(r.reply)
		if !ok {
			r.reply(controlFrame{}, false)
			return false
		}
		r.frame.id = id
		_, err := w.Write(r.frame.append(buffer[:0]))
		if err == nil && len(queue) == 0 {
			// Setting the deadline fails only on a closed connection, which Flush reports.
			_ = s.conn.SetWriteDeadline(time.Now().Add(controlDialTimeout))
			err = w.Flush()
		}
		return err == nil
	}
	for alive := write(first); alive; {
		select {
		case r := <-queue:
			alive = write(r)
		case <-s.ended:
			alive = false
		case <-ctx.Done():
			alive = false
		}
	}
	s.conn.Close()
	<-s.ended
}

func (s *controlSession) register(reply controlReplyTo) (uint64, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.broken {
		return 0, false
	}
	if len(s.mu.pending) == 0 {
		s.expect(time.Now().Add(s.timeout))
	}
	s.mu.next++
	s.mu.pending[s.mu.next] = reply
	return s.mu.next, true
}

// expect sets the deadline for the next reply. The zero time means that no reply is expected. The
// caller must hold mu, so that the deadline stays consistent with the pending requests.
func (s *controlSession) expect(by time.Time) {
	_ = s.conn.SetReadDeadline(by) // fails only on a closed connection
}

// answered removes the request with this id from the pending requests and returns its callback, or
// nil if the request is unknown.
func (s *controlSession) answered(id uint64) controlReplyTo {
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := s.mu.pending[id]
	delete(s.mu.pending, id)
	if len(s.mu.pending) == 0 {
		s.expect(time.Time{})
	} else {
		s.expect(time.Now().Add(s.timeout))
	}
	return reply
}

func (s *controlSession) read() {
	defer close(s.ended)
	r := bufio.NewReader(s.conn)
	var buffer [controlFrameBytes]byte
	for {
		f, err := readControlFrame(r, &buffer)
		if err != nil || f.kind&controlReply == 0 {
			break
		}
		if reply := s.answered(f.id); reply != nil {
			reply(f, true)
		}
	}
	s.conn.Close()
	s.mu.Lock()
	pending := s.mu.pending
	s.mu.pending, s.mu.broken = nil, true
	s.mu.Unlock()
	for _, reply := range pending {
		reply(controlFrame{}, false)
	}
}
