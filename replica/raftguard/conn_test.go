package raftguard

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// slowLink carries bytesPerSecond from a sender to a receiver. It takes up to bufferBytes from the
// sender in advance, as socket buffers do, and stops for ever after passedBytes.
type slowLink struct{ bytesPerSecond, bufferBytes, passedBytes int }

// connect returns raft transports for both ends of the link.
func (l slowLink) connect(t *testing.T) (sender, receiver *raft.NetworkTransport) {
	const packetBytes = 4 << 10
	sending, receiving := newTestLayer(), newTestLayer()
	sending.cfg.Dial = func(context.Context, string) (net.Conn, error) {
		senderEnd, entrance := net.Pipe()
		exit, receiverEnd := net.Pipe()
		packets, replies := make(chan []byte, l.bufferBytes/packetBytes), make(chan []byte, 1000)
		collect := func(from net.Conn, into chan<- []byte) {
			defer close(into)
			for {
				packet := make([]byte, packetBytes)
				n, err := from.Read(packet)
				if err != nil {
					return
				}
				into <- packet[:n]
			}
		}
		go collect(entrance, packets)
		go collect(exit, replies)
		go func() {
			for passed := 0; passed < l.passedBytes; {
				packet, isOpen := <-packets
				if !isOpen {
					return
				}
				time.Sleep(time.Duration(len(packet)) * time.Second / time.Duration(l.bytesPerSecond))
				_, _ = exit.Write(packet)
				passed += len(packet)
			}
		}()
		go func() {
			for reply := range replies {
				_, _ = entrance.Write(reply)
			}
		}()
		receiving.offer(t.Context(), receiverEnd, "n0")
		return senderEnd, nil
	}
	sender, receiver = raft.NewNetworkTransport(sending, 0, 0, io.Discard),
		raft.NewNetworkTransport(receiving, 0, 0, io.Discard)
	t.Cleanup(func() { must(t, errors.Join(sender.Close(), receiver.Close())) })
	return sender, receiver
}

func TestG27DeadlineLimitsOnlyTheTimeWithoutProgress(t *testing.T) {
	const size, rate, all = 1 << 20, 20 << 10, 1 << 30
	entry := func(sender *raft.NetworkTransport) error {
		request := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Data: make([]byte, size)}}}
		return sender.AppendEntries("n2", "n2", request, new(raft.AppendEntriesResponse))
	}
	snapshot := func(sender *raft.NetworkTransport) error {
		return sender.InstallSnapshot("n2", "n2", &raft.InstallSnapshotRequest{Size: size},
			new(raft.InstallSnapshotResponse), bytes.NewReader(make([]byte, size)))
	}
	for _, test := range []struct {
		name     string
		send     func(*raft.NetworkTransport) error
		link     slowLink
		handling time.Duration
		succeeds bool
	}{
		{"entry that fits into the buffers", entry, slowLink{rate, 2 * size, all}, 0, true},
		{"entry that blocks its sender", entry, slowLink{rate, 0, all}, 0, true},
		{"snapshot that takes long to load", snapshot, slowLink{rate, 0, all}, time.Hour, true},
		{"link stops while the sender waits", entry, slowLink{rate, 2 * size, size / 2}, 0, false},
		{"link stops while the sender writes", entry, slowLink{rate, 0, size / 2}, 0, false},
		{"link stops during a snapshot", snapshot, slowLink{rate, 0, size / 2}, 0, false},
		{"receiver hangs after an entry", entry, slowLink{2 * rate, 0, all}, time.Hour, false},
	} {
		memnet.Run(t, test.name, func(t *testing.T) {
			sender, receiver := test.link.connect(t)
			go func() {
				rpc := <-receiver.Consumer()
				if rpc.Reader != nil {
					if _, err := io.Copy(io.Discard, rpc.Reader); err != nil {
						return
					}
				}
				time.Sleep(test.handling)
				rpc.Respond(struct{}{}, nil)
			}()
			began := time.Now()
			err := test.send(sender)
			if test.succeeds {
				must(t, err)
				return
			}
			lastProgress := size / 2 * time.Second / rate
			if took := time.Since(began); !isTimeout(err) || took < lastProgress || took > lastProgress+3*testTimeout {
				t.Errorf("the call ended after %v with %v, want a timeout soon after %v", took, err, lastProgress)
			}
		})
	}
}

func TestWriteMayEndWhileItsWatchdogReads(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		own, other := net.Pipe()
		conn := newDialedConn(own, newTestLayer())
		defer conn.Close()
		go func() {
			time.Sleep(testTimeout/reportsPerTimeout + time.Microsecond)
			_, _ = other.Read(make([]byte, 1))
			time.Sleep(testTimeout / 2)
			_, _ = other.Write([]byte{1})
		}()
		_, err := conn.Write([]byte{1})
		must(t, err)
		_, err = conn.Read(make([]byte, 1))
		must(t, err)
	})
}

// isTimeout looks at the text, because raft's codec does not wrap errors.
func isTimeout(err error) bool {
	return err != nil && bytes.Contains([]byte(err.Error()), []byte(os.ErrDeadlineExceeded.Error()))
}

func TestProgressBytesAreRemovedOnlyBetweenValues(t *testing.T) {
	value := []byte{0xa2, progressByte, progressByte} // a string of two bytes
	stream := bytes.Join([][]byte{nil, value, value, nil}, []byte{progressByte})
	for cut := range stream {
		scanner, got := valueScanner{maxBytes: 10}, []byte(nil)
		for _, part := range [][]byte{bytes.Clone(stream[:cut]), bytes.Clone(stream[cut:])} {
			n, err := scanner.scanReplies(part)
			must(t, err)
			got = append(got, part[:n]...)
		}
		if !bytes.Equal(got, bytes.Repeat(value, 2)) {
			t.Errorf("with a cut after %d bytes, %x remains", cut, got)
		}
	}
}
