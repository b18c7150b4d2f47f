package raftguard

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// TestRestOfRefusedSnapshotIsRead: when a snapshot was given up, what comes of it later is not read
// as messages: a client's value may look like one.
func TestRestOfRefusedSnapshotIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		layer := newTestLayer()
		transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:  layer,
			MaxPool: 1,
			Timeout: time.Minute,
			Logger:  hclog.NewNullLogger(),
		})
		far, near := net.Pipe()
		layer.offer(t.Context(), near, "n0")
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
			<-time.After(5 * testTimeout)
			_, _ = far.Write(value)
		}()
		rpc := <-transport.Consumer()
		for range 2 { // raft reads on, to get rid of the rest
			if _, err := io.Copy(io.Discard, rpc.Reader); err == nil {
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
