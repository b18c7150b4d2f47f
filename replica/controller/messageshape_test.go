package controller

import (
	"io"
	"math"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"pgregory.net/rapid"
)

func requestBytes(kind byte, request any) []byte {
	var encoded []byte
	handle := &codec.MsgpackHandle{}
	handle.TimeNotBuiltin = true // as in raft
	codec.NewEncoderBytes(&encoded, handle).MustEncode(request)
	return append([]byte{kind}, encoded...)
}

// Correct messages pass however they are cut into pieces, and the check finds the end of each.
func TestShapeOfCorrectMessages(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		shape := messageShape{requests: true, values: valueScanner{maxBytes: 1 << 18}}
		for range 3 {
			data := slices.Repeat([]byte{0xc9}, rapid.SampledFrom([]int{0, 31, 32, 255, 256, 1 << 16}).Draw(t, "bytes"))
			entry := &raft.Log{Index: rapid.Uint64().Draw(t, "index"), Term: math.MaxUint64, AppendedAt: time.Now()}
			entries := append(slices.Repeat([]*raft.Log{entry}, rapid.SampledFrom([]int{0, 15, 1023}).Draw(t, "entries")), &raft.Log{Data: data})
			message := requestBytes(0, raft.AppendEntriesRequest{Entries: entries})
			if rapid.Bool().Draw(t, "snapshot") {
				message = append(requestBytes(installSnapshotType, raft.InstallSnapshotRequest{Size: int64(len(data))}), data...)
			}
			for piece := range slices.Chunk(message, rapid.IntRange(1, 5000).Draw(t, "piece")) {
				if err := shape.check(piece); err != nil {
					t.Fatal(err)
				}
			}
			if shape.inContent || shape.snapshotBytes != 0 {
				t.Fatal("the end of the message was not found")
			}
		}
	})
}

func TestLengthsAreCheckedBeforeRaftDecodes(t *testing.T) {
	afterSnapshot := string(requestBytes(installSnapshotType, raft.InstallSnapshotRequest{Size: 1})) + "s"
	for _, accepted := range []bool{true, false} {
		for _, message := range []string{"\x00\xc9", "\x00\x91\xdb\xf0\x00\x00\x00", "\x00\x81\x00\xdd\x00\x10\x00\x00", afterSnapshot + "\x00\xc6\x7f\x00\x00\x00"} {
			layer := newStreamLayer(&Controller{})
			far, near := net.Pipe()
			conn, err := layer.keep(near, accepted)
			must(t, err)
			go func() {
				_, _ = io.WriteString(far, message)
				far.Close()
			}()
			if got, err := io.ReadAll(conn); err == nil || len(got) > 0 {
				t.Errorf("raft got %q, %v", got, err)
			}
			layer.Close()
		}
	}
}

func TestManyShortStringsCountAgainstTheLimit(t *testing.T) {
	message := requestBytes(0, slices.Repeat([]string{"0123456789"}, 100))
	for limit, isRefused := range map[int]bool{len(message) - 1: false, len(message) - 2: true} {
		shape := messageShape{requests: true, values: valueScanner{maxBytes: int64(limit)}}
		if err := shape.check(slices.Repeat(message, 2)); (err != nil) != isRefused {
			t.Errorf("a value of %d bytes, with a limit of %d: %v", len(message)-1, limit, err)
		}
	}
}
