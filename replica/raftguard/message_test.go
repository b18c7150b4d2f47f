package raftguard

import (
	"bytes"
	"io"
	"math"
	"net"
	runtimemetrics "runtime/metrics"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/store"
)

func TestMessagesThatMakeNoSenseAreRefused(t *testing.T) {
	good := store.AppendEntry(nil, store.Entry{
		Time:     1,
		Commands: []store.Command{{Kind: store.CommandPut, Key: []byte("k"), Value: []byte("v")}},
	})
	members := raft.EncodeConfiguration(raft.Configuration{
		Servers: []raft.Server{{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2", Suffrage: raft.Nonvoter}},
	})
	append1 := func(entries ...*raft.Log) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 9, PrevLogTerm: 4, Entries: entries}
	}
	for name, test := range map[string]struct {
		command any
		refused bool
	}{
		"heartbeat": {&raft.AppendEntriesRequest{Term: 5}, false},
		"entries": {
			append1(&raft.Log{Index: 10, Term: 4, Data: good}, &raft.Log{Index: 11, Term: 5, Type: raft.LogNoop},
				&raft.Log{Index: 12, Term: 5, Type: raft.LogBarrier}),
			false,
		},
		"configuration": {append1(&raft.Log{Index: 10, Term: 5, Type: raft.LogConfiguration, Data: members}), false},
		"no entry":      {append1(nil), true},
		"gap":           {append1(&raft.Log{Index: 11, Term: 5, Type: raft.LogNoop}), true},
		"twice": {
			append1(&raft.Log{Index: 10, Term: 5, Type: raft.LogNoop}, &raft.Log{
				Index: 10,
				Term:  5,
				Type:  raft.LogNoop,
			}),
			true,
		},
		"lower term":      {append1(&raft.Log{Index: 10, Term: 3, Type: raft.LogNoop}), true},
		"damaged entry":   {append1(&raft.Log{Index: 10, Term: 5, Data: good[1:]}), true},
		"unknown type":    {append1(&raft.Log{Index: 10, Term: 5, Type: 77, Data: good}), true},
		"deprecated type": {append1(&raft.Log{Index: 10, Term: 5, Type: raft.LogAddPeerDeprecated, Data: good}), true},
		"no configuration": {
			append1(&raft.Log{Index: 10, Term: 5, Type: raft.LogConfiguration, Data: []byte{0xff}}), true,
		},
		"empty configuration": {
			append1(&raft.Log{
				Index: 10,
				Term:  5,
				Type:  raft.LogConfiguration,
				Data:  raft.EncodeConfiguration(raft.Configuration{}),
			}),
			true,
		},
		"highest term":            {&raft.RequestVoteRequest{Term: 1<<64 - 1}, true},
		"highest term, pre-vote":  {&raft.RequestPreVoteRequest{Term: 1<<64 - 1}, true},
		"highest term, heartbeat": {&raft.AppendEntriesRequest{Term: 1<<64 - 1}, true},
		"after many elections":    {&raft.RequestVoteRequest{Term: 1e6}, false},
		"earlier term":            {&raft.RequestVoteRequest{Term: 1}, false},
		"snapshot": {
			&raft.InstallSnapshotRequest{SnapshotVersion: 1, Term: 5, Configuration: members}, false,
		},
		"snapshot of nobody": {
			&raft.InstallSnapshotRequest{SnapshotVersion: 1, Term: 5, Configuration: []byte{1}}, true,
		},
		"word of a handing": {&raft.TimeoutNowRequest{}, false},
	} {
		var m messageCheck
		if err := m.check(test.command, 5); (err != nil) != test.refused {
			t.Errorf("%s: got %v, want refused %v", name, err, test.refused)
		}
	}
}

func allocatedBytes() uint64 {
	sample := []runtimemetrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	runtimemetrics.Read(sample)
	return sample[0].Value.Uint64()
}

// FuzzRaftMessage decodes bytes as raft's messages, as they come from another node. Raft must not
// panic at what the checks let pass, and must not take much memory.
func FuzzRaftMessage(f *testing.F) {
	good := store.AppendEntry(nil, store.Entry{
		Time:     1,
		Commands: []store.Command{{Kind: store.CommandPut, Key: []byte("k"), Value: []byte("v")}},
	})
	for kind, request := range []any{
		&raft.AppendEntriesRequest{
			Term:         5,
			PrevLogEntry: 9,
			PrevLogTerm:  4,
			Entries:      []*raft.Log{{Index: 10, Term: 5, Data: good}, nil},
		},
		&raft.RequestVoteRequest{Term: 6, LastLogIndex: 7},
		&raft.InstallSnapshotRequest{
			SnapshotVersion: 1,
			Term:            5,
			Configuration:   raft.EncodeConfiguration(raft.Configuration{}),
		},
	} {
		var encoded bytes.Buffer
		if err := codec.NewEncoder(&encoded, &codec.MsgpackHandle{}).Encode(request); err != nil {
			f.Fatal(err)
		}
		f.Add(byte(kind), encoded.Bytes())
	}
	const longTime = "\xaaAppendedAt\xdb\xf0\x00\x00\x00"
	f.Add(byte(0), []byte("\x81\xa7Entries\x91\x81"+longTime))
	f.Add(byte(1), []byte("\x81\xa1x\xc9\xc9\xc9\xcd\xff\xff")) // an unknown field that is a time
	f.Add(byte(2), []byte("\x82\xafSnapshotVersion\x01\xadConfiguration\xa9\x81\xa1x\xc9\xc9\xc9\xcd\xff\xff"))
	f.Fuzz(func(t *testing.T, kind byte, b []byte) {
		defer func(before uint64) {
			if taken := allocatedBytes() - before; taken > 1<<30 {
				t.Errorf("%d bytes took %d bytes of memory", len(b), taken)
			}
		}(allocatedBytes())
		shape := messageShape{values: valueScanner{maxBytes: testMessageBytes}}
		if shape.check(append([]byte{kind % 3}, b...)) != nil {
			return
		}
		request := []any{
			new(raft.AppendEntriesRequest), new(raft.RequestVoteRequest), new(raft.InstallSnapshotRequest),
		}[kind%3]
		if codec.NewDecoder(bytes.NewReader(b), &codec.MsgpackHandle{}).Decode(request) != nil {
			return
		}
		var m messageCheck
		if m.check(request, 5) != nil {
			return
		}
		switch request := request.(type) {
		case *raft.AppendEntriesRequest:
			for _, entry := range request.Entries {
				if entry.Type == raft.LogConfiguration {
					raft.DecodeConfiguration(entry.Data)
				} else if entry.Type == raft.LogCommand {
					if _, err := store.New().Apply(entry.Index, entry.Term, entry.Data); err != nil {
						t.Error(err)
					}
				}
			}
		case *raft.InstallSnapshotRequest:
			raft.DecodeConfiguration(request.Configuration)
		}
	})
}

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
		shape := messageShape{values: valueScanner{maxBytes: 1 << 18}}
		for range 3 {
			data := slices.Repeat([]byte{0xc9}, rapid.SampledFrom([]int{0, 31, 32, 255, 256, 1 << 16}).Draw(t, "bytes"))
			entry := &raft.Log{Index: rapid.Uint64().Draw(t, "index"), Term: math.MaxUint64, AppendedAt: time.Now()}
			entries := append(slices.Repeat([]*raft.Log{entry},
				rapid.SampledFrom([]int{0, 15, 1023}).Draw(t, "entries")), &raft.Log{Data: data})
			message := requestBytes(0, raft.AppendEntriesRequest{Entries: entries})
			if rapid.Bool().Draw(t, "snapshot") {
				message = append(requestBytes(installSnapshotType, raft.InstallSnapshotRequest{
					Size: int64(len(data)),
				}), data...)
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
		for _, message := range []string{
			"\x00\xc9",
			"\x00\x91\xdb\xf0\x00\x00\x00",
			"\x00\x81\x00\xdd\x00\x10\x00\x00",
			afterSnapshot + "\x00\xc6\x7f\x00\x00\x00",
		} {
			layer := newTestLayer()
			far, near := net.Pipe()
			conn := net.Conn(newDialedConn(near, layer))
			if accepted {
				conn = newAcceptedConn(near, layer, "n0")
			}
			go func() {
				_, _ = io.WriteString(far, message)
				far.Close()
			}()
			if got, err := io.ReadAll(conn); err == nil || len(got) > 0 {
				t.Errorf("raft got %q, %v", got, err)
			}
			conn.Close()
		}
	}
}

func TestManyShortStringsCountAgainstTheLimit(t *testing.T) {
	message := requestBytes(0, slices.Repeat([]string{"0123456789"}, 100))
	for limit, isRefused := range map[int]bool{len(message) - 1: false, len(message) - 2: true} {
		shape := messageShape{values: valueScanner{maxBytes: int64(limit)}}
		if err := shape.check(slices.Repeat(message, 2)); (err != nil) != isRefused {
			t.Errorf("a value of %d bytes, with a limit of %d: %v", len(message)-1, limit, err)
		}
	}
}
