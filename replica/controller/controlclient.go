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

// controlPeers are the control connections to other replicas, made when they are first needed.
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
		return &controlPeer{id: id} // a nil queue takes nothing: send answers not ok
	}
	p = &controlPeer{id: id, queue: make(chan controlRequest, controlQueue)}
	ps.byID[id] = p
	ps.life.tasks.Go(func() { p.run(ps.ctx, ps.dialer, controlTimeout(ps.cfg.Tuning)) })
	return p
}

// others are the connections to all other voters.
func (ps *controlPeers) others() []*controlPeer {
	var others []*controlPeer
	for _, id := range raftguard.Voters(ps.role.servers()) {
		if id != ps.cfg.ID {
			others = append(others, ps.get(id))
		}
	}
	return others
}

// canLead asks a member whether it could lead.
func (ps *controlPeers) canLead(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, ps.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	reply, ok := ps.get(id).call(ctx, controlFrame{kind: controlStatus})
	return ok && reply.answer == controlYes
}

// majorityIsUp reports whether so many members can vote that this replica can be elected.
func (ps *controlPeers) majorityIsUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, ps.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	others := ps.others()
	isUp := func(_ string, reply controlFrame) bool { return reply.answer == controlYes }
	return poll(ctx, others, (len(others)+1)/2, controlFrame{kind: controlStatus}, isUp)
}

// poll sends a request to all peers, and reports whether the missing number of them agree in time.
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

// controlPeer sends control requests to one member over one connection, which it dials when there
// is something to send. run ends with its context.
type controlPeer struct {
	id    string // of the replica
	queue chan controlRequest
	slow  atomic.Bool // it did not answer the last confirmation in time: others are asked first
}

// send queues a request. reply is called exactly once, from another goroutine or, if the queue is
// full, from this one. It must not block.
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
				p.failQueued() // they would meet the same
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
// A connection can die without an error, if the peer's address is gone or a middlebox has forgotten
// the connection: small frames still fit into the kernel's buffer. So a session that owes replies
// and receives none for as long as timeout is closed, and the next request dials again. A living
// peer answers sooner (see controlTimeout).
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

// controlTimeout is twice the longest time that a living peer takes for a reply (see serveConn).
// Together with controlDialTimeout it limits how long reads miss a voter whose connection died. A
// paused peer costs one dial at a time, of controlDialTimeout at most, and only while there are
// requests for it.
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
			// fails only on a closed connection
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

// expect sets the deadline of the next reply; the zero time: none is due. The caller holds mu, so
// that the deadline fits pending.
func (s *controlSession) expect(by time.Time) {
	_ = s.conn.SetReadDeadline(by) // fails only on a closed connection
}

// answered removes a request that has its reply, and returns the receiver; nil if the request is
// unknown.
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
