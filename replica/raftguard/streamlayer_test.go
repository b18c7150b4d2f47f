package raftguard

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// TestSnapshotFromDeadPeerTimesOut: a snapshot whose sender falls silent midway does not keep its
// reader, and its connection ends. (Found by the simulator with seed 30 of a mutant: the only
// other node of a majority waited for ever for a leader that had lost its power.)
func TestSnapshotFromDeadPeerTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 5 * time.Second
		layer := newTestLayer()
		defer layer.Close()
		sender, receiver := net.Pipe()
		conn, err := layer.keep(receiver, true)
		must(t, err)
		go func() {
			for range 3 {
				<-time.After(timeout - time.Second)
				_, _ = sender.Write([]byte("part"))
			}
		}()
		var got bytes.Buffer
		began := time.Now()
		_, err = got.ReadFrom(snapshotReader{conn, layer, timeout})
		took := time.Since(began)
		if !errors.Is(err, os.ErrDeadlineExceeded) || got.String() != "partpartpart" ||
			took != 3*(timeout-time.Second)+timeout {
			t.Errorf("read %q, %v after %s", got.String(), err, took)
		}
		if _, err := conn.Read(make([]byte, 8)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the connection is still there: %v", err)
		}
	})
}

// TestDialledConnectionsHaveNoReadDeadline: a snapshot that comes says nothing of the replies that
// this node waits for.
func TestDialledConnectionsHaveNoReadDeadline(t *testing.T) {
	layer := newTestLayer()
	defer layer.Close()
	far, near := net.Pipe()
	conn, err := layer.keep(near, false)
	must(t, err)
	layer.setReadDeadline(time.Now().Add(-time.Second))
	go func() { _, _ = far.Write([]byte("reply")) }()
	b := make([]byte, 8)
	if n, err := conn.Read(b); err != nil || string(b[:n]) != "reply" {
		t.Errorf("%q, %v", b[:n], err)
	}
}

// TestRestOfRefusedSnapshotIsRead: when a snapshot was given up, what comes of it later is not read
// as messages: a client's value may look like one.
func TestRestOfRefusedSnapshotIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = time.Second
		layer := newTestLayer()
		transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:  layer,
			MaxPool: 1,
			Timeout: time.Minute,
			Logger:  hclog.NewNullLogger(),
		})
		far, near := net.Pipe()
		layer.accept <- near
		message := func(kind byte, v any) []byte {
			b := bytes.NewBuffer([]byte{kind})
			must(t, codec.NewEncoder(b, &codec.MsgpackHandle{}).Encode(v))
			return b.Bytes()
		}
		const appendEntries, installSnapshot = 0, 2
		value := message(appendEntries, &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("evil"), Addr: []byte("evil")},
			Term:      1 << 40,
		})
		half := bytes.Repeat([]byte("x"), 1000)
		go func() {
			_, _ = far.Write(message(installSnapshot, &raft.InstallSnapshotRequest{
				RPCHeader:       raft.RPCHeader{ProtocolVersion: 3},
				SnapshotVersion: 1,
				Term:            1,
				Size:            int64(len(half) + len(value)),
			}))
			_, _ = far.Write(half)
			go func() { _, _ = io.Copy(io.Discard, far) }() // the replies
			<-time.After(5 * timeout)
			_, _ = far.Write(value)
		}()
		rpc := <-transport.Consumer()
		r := snapshotReader{rpc.Reader, layer, timeout}
		for range 2 { // raft reads on, to get rid of the rest
			if _, err := io.Copy(io.Discard, r); err == nil {
				t.Error("a snapshot that ended midway was taken")
			}
		}
		rpc.Respond(&raft.InstallSnapshotResponse{}, nil)
		select {
		case rpc := <-transport.Consumer():
			t.Errorf("a client's value was taken for a message: %+v", rpc.Command)
		case <-time.After(time.Minute):
		}
		must(t, transport.Close())
		must(t, far.Close())
	})
}
