package controller

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestReadsOutliveForgottenConnections: a middlebox forgets the leader's connections to all others
// while new ones work. What it writes on them goes into the kernel's buffer, so only missing
// replies show it. Raft has long timeouts here: no election helps.
func TestReadsOutliveForgottenConnections(t *testing.T) {
	for name, lost := range map[string][]direction{"requests": {forward}, "replies": {back}, "both": {forward, back}} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newLinkedShard(t, 3, func(_ int, cfg *Config) { neverElects(cfg) })
			s.electFirst(0)
			s.mustPutAt(0, "k", "v")
			s.allReady()
			for _, i := range []int{1, 2} {
				eventually(t, "a control connection", func() bool {
					_, ok := s.nodes[0].peers.get(s.members[i].ID).call(t.Context(), controlFrame{kind: controlStatus})
					return ok
				})
				s.links[0][i].forget(lost...)
			}
			forgotten := time.Now()
			if _, err := s.get(0, "k", wire.Linearizable); err == nil {
				t.Fatal("the forgotten connections still carry a round")
			}
			eventually(t, "the leader to confirm reads again", func() bool {
				value, err := s.get(0, "k", wire.Linearizable)
				return err == nil && value == "v"
			})
			t.Logf("reads failed for %v; the bound is %v",
				time.Since(forgotten), controlTimeout(fastTuning())+controlDialTimeout)
		})
	}
}

// testSession is a control session to a peer that is the test, in a synctest bubble: its time is
// exact.
type testSession struct {
	*controlSession
	peer    net.Conn
	queue   chan controlRequest
	ended   chan struct{}
	replies chan bool // whether each request was answered
}

const testTimeout = 2 * time.Second

func newTestSession(t *testing.T) *testSession {
	near, far := net.Pipe()
	s := &testSession{
		newControlSession(near, testTimeout), far, make(chan controlRequest), make(chan struct{}),
		make(chan bool, 10_000),
	}
	go func() {
		s.run(t.Context(), s.request(), s.queue)
		close(s.ended)
	}()
	t.Cleanup(func() { far.Close() })
	return s
}

func (s *testSession) request() controlRequest {
	return controlRequest{controlFrame{kind: controlConfirm}, func(_ controlFrame, ok bool) { s.replies <- ok }}
}

// read takes one request at the peer.
func (s *testSession) read(t *testing.T) controlFrame {
	t.Helper()
	var buffer [controlFrameBytes]byte
	f, err := readControlFrame(s.peer, &buffer)
	must(t, err)
	return f
}

func (s *testSession) answer(t *testing.T, f controlFrame) {
	t.Helper()
	f.kind |= controlReply
	if _, err := s.peer.Write(f.append(nil)); err != nil {
		t.Fatalf("the session has ended: %v", err)
	}
}

// TestSilentControlConnectionIsClosed: after timeout, though further requests are made all the
// time.
func TestSilentControlConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestSession(t)
		go io.Copy(io.Discard, s.peer)
		began, requests := time.Now(), 1
		for over := false; !over && time.Since(began) < time.Minute; {
			select {
			case s.queue <- s.request():
				requests++
				<-time.After(10 * time.Millisecond)
			case <-s.ended:
				over = true
			}
		}
		if took := time.Since(began); took < testTimeout || took > testTimeout+10*time.Millisecond {
			t.Fatalf("given up after %v, want %v", took, testTimeout)
		}
		synctest.Wait()
		for range requests {
			if <-s.replies {
				t.Fatal("a request counts as answered")
			}
		}
	})
}

// TestControlConnectionToPausedPeerIsClosed: it answered before, then no more.
func TestControlConnectionToPausedPeerIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestSession(t)
		s.answer(t, s.read(t))
		<-time.After(time.Hour) // owes nothing
		s.queue <- s.request()
		s.read(t)
		asked := time.Now()
		<-s.ended
		if took := time.Since(asked); took != testTimeout {
			t.Fatalf("given up after %v, want %v", took, testTimeout)
		}
	})
}

// TestSlowControlConnectionIsKept: replies prove that the connection lives, whatever else is still
// to be answered; and so does nothing when nothing was asked.
func TestSlowControlConnectionIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestSession(t)
		late := s.read(t)
		for range 10 {
			s.queue <- s.request()
			f := s.read(t)
			<-time.After(testTimeout - time.Millisecond)
			s.answer(t, f)
		}
		s.answer(t, late)
		<-time.After(time.Hour)
		s.queue <- s.request()
		s.answer(t, s.read(t))
		for range 12 {
			if !<-s.replies {
				t.Fatal("a request counts as unanswered")
			}
		}
		s.peer.Close()
		<-s.ended
	})
}

// FuzzControlFrame: what decodes encodes to the same bytes; nothing else is accepted.
func FuzzControlFrame(f *testing.F) {
	f.Add(controlFrame{kind: controlConfirm, id: 1, term: 2, answer: 3, index: 4}.append(nil))
	f.Add(controlFrame{kind: controlStatus | controlReply, id: 1 << 63}.append(nil))
	f.Add(controlFrame{kind: controlProbe, index: probeBytes}.append(nil)[:controlFrameBytes])
	f.Add(append([]byte{byte(controlProbe)}, bytes.Repeat([]byte{0xff}, controlFrameBytes-1)...))
	f.Add([]byte{})
	for kind := range 256 { // so that go test notices a kind that is missing below
		f.Add(controlFrame{kind: controlKind(kind)}.append(nil))
	}
	f.Add(bytes.Repeat([]byte{0xff}, controlFrameBytes+1))
	f.Fuzz(func(t *testing.T, b []byte) {
		frame, err := decodeControlFrame(b)
		if err != nil {
			return
		}
		switch frame.kind &^ controlReply {
		case controlConfirm, controlReadIndex, controlStatus, controlLeaderLink, controlProbe, controlTick,
			controlSuspicion, controlCommit:
		default:
			t.Fatalf("kind %d accepted", frame.kind)
		}
		b = append(bytes.Clone(b), make([]byte, frame.padding())...)
		if back := frame.append(nil); !bytes.Equal(back, b) {
			t.Fatalf("%x became %x", b, back)
		}
		var buffer [controlFrameBytes]byte
		if again, err := readControlFrame(bytes.NewReader(b), &buffer); err != nil || again != frame {
			t.Fatalf("%v, %v", again, err)
		}
	})
}
