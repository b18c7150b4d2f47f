package peer

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/network"
)

var (
	alpha = Identity{Cluster: "c1", Shard: 2, Node: "s2n0", Disk: "disk-a", ClusterID: "first"}
	beta  = Identity{Cluster: "c1", Shard: 2, Node: "s2n1", Disk: "disk-b", ClusterID: "first"}
)

// testServer is the server of alpha, with its one replica.
type testServer struct {
	*Server
	replica *Endpoint
}

func newTestServer(l net.Listener, security *Security, admit func(Kind, Identity) error) testServer {
	self := func() Identity { return alpha }
	s := Serve(l, self, security, nil)
	replica, err := s.Open(alpha.Shard, self, admit)
	if err != nil {
		panic(err)
	}
	return testServer{s, replica}
}

func (s testServer) Listener(kind Kind) net.Listener {
	if kind == API {
		return s.API()
	}
	return s.replica.Listener(kind)
}

// serve starts a server for alpha on loopback.
func serve(t *testing.T, security *Security, admit func(Kind, Identity) error) testServer {
	t.Helper()
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := newTestServer(l, security, admit)
	t.Cleanup(func() { s.Close() })
	return s
}

func target(s testServer) Target {
	return Target{Address: s.port.Addr().String(), Shard: alpha.Shard, Node: alpha.Node}
}

func TestStreamStartsAfterTheHandshake(t *testing.T) {
	s := serve(t, nil, nil)
	for _, kind := range []Kind{Raft, API, Control} {
		t.Run(kind.String(), func(t *testing.T) {
			out, theirs, err := open.Dial(t.Context(), beta, kind, target(s))
			if err != nil {
				t.Fatal(err)
			}
			defer out.Close()
			if theirs != alpha {
				t.Errorf("the server said it is %v, want %v", theirs, alpha)
			}
			in, err := s.Listener(kind).Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer in.Close()
			if got := in.(*Conn).Peer; got != beta {
				t.Errorf("accepted a connection of %v, want %v", got, beta)
			}
			say(t, out, in, "question")
			say(t, in, out, "answer")
		})
	}
}

// say checks that what goes in at one end comes out at the other, and that no deadline of the
// handshake is left.
func say(t *testing.T, from, to net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(from, text); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(text))
	if _, err := io.ReadFull(to, got); err != nil || string(got) != text {
		t.Fatalf("read %q, %v, want %q", got, err, text)
	}
}

func TestFirstBytesMayFollowTheHelloAtOnce(t *testing.T) {
	s := serve(t, nil, nil)
	out, err := network.Dial(t.Context(), s.port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	h := hello{kind: Raft, from: beta, targetShard: alpha.Shard, targetNode: alpha.Node}
	if _, err := out.Write(append(encodeFrame(typeHello, h.encode()), "early"...)); err != nil {
		t.Fatal(err)
	}
	in, err := s.Listener(Raft).Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	got := make([]byte, 5)
	if _, err := io.ReadFull(in, got); err != nil || string(got) != "early" {
		t.Fatalf("the stream began with %q, %v", got, err)
	}
}

func TestWrongPeersAreRefused(t *testing.T) {
	with := func(change func(*Identity)) Identity {
		id := beta
		change(&id)
		return id
	}
	admit := func(kind Kind, from Identity) error {
		switch {
		case from.Node == "s2n9":
			return &Refusal{NotMember, "s2n9 was removed"}
		case from.Disk != "disk-b":
			return &Refusal{DiskChanged, "wipe it and add it under a new id"}
		case kind == Control:
			return errors.New("no control today")
		}
		return nil
	}
	s := serve(t, nil, admit)
	to := target(s)
	for name, c := range map[string]struct {
		from   Identity
		kind   Kind
		to     Target
		want   Reason
		detail string
	}{
		"other cluster": {with(func(id *Identity) { id.Cluster = "c2" }), Raft, to, WrongCluster, "--cluster"},
		"seed of another one": {
			with(func(id *Identity) { id.Cluster = "c2" }), API, Target{Address: to.Address}, WrongCluster, "--cluster",
		},
		"shard without replica": {
			with(func(id *Identity) { id.Shard = 1 }),
			Raft,
			Target{Address: to.Address, Shard: 1, Node: "s2n0"},
			NoReplica,
			"shard 1",
		},
		"address of a node": {
			beta, API, Target{Address: to.Address, Shard: 2, Node: "s2n2"}, WrongNode, "peer addresses",
		},
		"raft across shards": {with(func(id *Identity) { id.Shard = 1 }), Raft, to, WrongShard, "different shards"},
		"cluster of the same name": {with(func(id *Identity) {
			id.ClusterID = "second"
			id.Disk = "disk-new"
		}), Raft, to, WrongCluster, "peer addresses"},
		"API of such a cluster": {with(func(id *Identity) {
			id.Shard = 1
			id.ClusterID = "second"
		}), API, Target{Address: to.Address}, WrongCluster, "--join"},
		"not a member": {with(func(id *Identity) { id.Node = "s2n9" }), Raft, to, NotMember, "was removed"},
		"wiped disk":   {with(func(id *Identity) { id.Disk = "disk-new" }), Raft, to, DiskChanged, "under a new id"},
		"plain error":  {beta, Control, to, NotMember, "no control today"},
		"unknown kind": {beta, Kind(77), to, BadVersion, "kind 77"},
	} {
		t.Run(name, func(t *testing.T) {
			conn, _, err := open.Dial(t.Context(), c.from, c.kind, c.to)
			if err == nil {
				conn.Close()
				t.Fatal("was let in")
			}
			var refusal *Refusal
			if !errors.As(err, &refusal) || refusal.Reason != c.want {
				t.Fatalf("got %v, want a refusal: %v", err, c.want)
			}
			if !strings.Contains(refusal.Detail, c.detail) {
				t.Errorf("detail %q does not mention %q", refusal.Detail, c.detail)
			}
		})
	}
	n := len(s.replica.listeners[Raft].queue) + len(s.api.listeners[API].queue) +
		len(s.replica.listeners[Control].queue)
	if n != 0 {
		t.Errorf("%d refused connections were handed on", n)
	}
}

func TestAdmittedTargets(t *testing.T) {
	s := serve(t, nil, nil)
	to := target(s)
	for name, c := range map[string]struct {
		from Identity
		kind Kind
		to   Target
	}{
		"seed: nobody in particular": {beta, API, Target{Address: to.Address}},
		"API: shard is not asked":    {beta, API, Target{Address: to.Address, Shard: 7, Node: to.Node}},
		"router without disk":        {Identity{Cluster: "c1", Node: "router-1"}, API, to},
		"node before it has joined":  {Identity{Cluster: "c1", Shard: 2, Node: "s2n1", Disk: "disk-b"}, Raft, to},
		"other shard's API":          {Identity{Cluster: "c1", Shard: 0, Node: "s0n0", Disk: "d"}, API, to},
	} {
		t.Run(name, func(t *testing.T) {
			conn, theirs, err := open.Dial(t.Context(), c.from, c.kind, c.to)
			if err != nil {
				t.Fatal(err)
			}
			conn.Close()
			if theirs != alpha {
				t.Errorf("met %v, want %v", theirs, alpha)
			}
		})
	}
}

func TestDialChecksWhoAnswers(t *testing.T) {
	// A server that says yes to everything, as a node with a stale identity might.
	other := Identity{Cluster: "c1", Shard: 2, Node: "s2n5"}
	here, there := net.Pipe()
	defer here.Close()
	go func() {
		defer there.Close()
		if _, err := readFrame(there, typeHello); err == nil {
			_ = reply(there, answer{self: other})
		}
	}()
	_, err := handshake(t.Context(), here, beta, Raft, Target{Shard: 2, Node: "s2n0"})
	var refusal *Refusal
	if !errors.As(err, &refusal) || refusal.Reason != WrongNode {
		t.Fatalf("got %v, want %v", err, WrongNode)
	}
}

// TestDialChecksClusterID: the dialer checks it, too, in case the server did not.
func TestDialChecksClusterID(t *testing.T) {
	for cluster, want := range map[string]Reason{"second": WrongCluster, alpha.ClusterID: 0, "": 0} {
		here, there := net.Pipe()
		defer here.Close()
		go func() {
			defer there.Close()
			if _, err := readFrame(there, typeHello); err == nil {
				self := alpha
				self.ClusterID = cluster
				_, _ = there.Write(encodeFrame(typeAnswer, answer{self: self}.encode()))
			}
		}()
		_, err := handshake(t.Context(), here, beta, Control, Target{Shard: alpha.Shard, Node: alpha.Node})
		var refusal *Refusal
		if errors.As(err, &refusal) != (want != 0) || (want != 0 && refusal.Reason != want) {
			t.Errorf("a node of cluster %q answered: %v, want %v", cluster, err, want)
		}
	}
}

func TestDialRefusesLongNames(t *testing.T) {
	s := serve(t, nil, nil)
	long := beta
	long.Cluster = strings.Repeat("x", maxText+1)
	_, _, err := open.Dial(t.Context(), long, Raft, target(s))
	if err == nil || !strings.Contains(err.Error(), "255 are allowed") {
		t.Fatalf("got %v", err)
	}
	long.Cluster = strings.Repeat("x", maxText) // fits, and is refused by the server for what it is
	var refusal *Refusal
	if _, _, err := open.Dial(t.Context(), long, Raft, target(s)); !errors.As(err, &refusal) ||
		refusal.Reason != WrongCluster {
		t.Fatalf("got %v", err)
	}
}

func TestDialFailsWithoutListener(t *testing.T) {
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, _, err = open.Dial(ctx, beta, Raft, Target{Address: l.Addr().String(), Node: "s2n0", Shard: 2})
	var op *net.OpError
	if !errors.As(err, &op) || op.Op != "dial" || !strings.Contains(err.Error(), "s2n0") {
		t.Fatalf("got %v, want the dial's own error with the node's name", err)
	}
}

func TestGarbageIsClosed(t *testing.T) {
	hi := hello{kind: Raft, from: beta}.encode()
	oversized := encodeFrame(typeHello, make([]byte, maxPayload+1))
	for name, bytes := range map[string][]byte{
		"http":             []byte("GET /v1/kv/a HTTP/1.1\r\nHost: x\r\n\r\n"),
		"an answer":        encodeFrame(typeAnswer, answer{self: beta}.encode()),
		"oversized":        oversized,
		"one byte missing": encodeFrame(typeHello, hi[:len(hi)-1]),
		"one byte more":    encodeFrame(typeHello, append(hi[:len(hi):len(hi)], 0)),
		"empty hello":      encodeFrame(typeHello, nil),
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, nil, nil)
			conn, err := network.Dial(t.Context(), s.port.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := conn.Write(bytes); err != nil {
				t.Fatal(err)
			}
			if got, _ := io.ReadAll(conn); len(got) != 0 { // returns when the server closes
				t.Errorf("garbage was answered with %q", got)
			}
			if out, _, err := open.Dial(t.Context(), beta, Raft, target(s)); err != nil {
				t.Errorf("the port is not well after garbage: %v", err)
			} else {
				out.Close()
			}
		})
	}
}
