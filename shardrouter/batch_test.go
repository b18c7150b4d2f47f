package shardrouter

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

func TestOnlyOperationsInOrderAreRepeated(t *testing.T) {
	const applied, moved, unknown = wire.Code(""), wire.CodeSlotMoved, wire.CodeUnknownOutcome
	const refused = wire.CodeMisdirected
	type operation struct {
		key    string
		result wire.Code
		writer uint64
	}
	for name, test := range map[string]struct {
		operations []operation
		want       []int
	}{
		"refused at the end": {[]operation{{"a", applied, 0}, {"a", refused, 0}, {"b", refused, 0}}, []int{1, 2}},
		"a later operation on the key was applied": {
			[]operation{{"a", refused, 0}, {"b", refused, 0}, {"a", applied, 0}}, []int{1},
		},
		"a later operation on the key is unknown": {[]operation{{"a", refused, 0}, {"a", unknown, 0}}, nil},
		"the key's slot moved": {
			[]operation{{"a", applied, 0}, {"a", moved, 0}, {"a", moved, 0}}, []int{1, 2},
		},
		"an earlier operation is unknown": {[]operation{{"a", unknown, 0}, {"a", refused, 0}}, []int{1}},
		"an earlier write of the same writer is unknown": {
			[]operation{{"a", unknown, 1}, {"a", refused, 1}, {"b", refused, 2}, {"c", refused, 0}}, []int{2, 3},
		},
	} {
		var items []*kv.Request
		var results []kv.Result
		for _, o := range test.operations {
			item := &kv.Request{Key: []byte(o.key)}
			item.WriteID.Writer = o.writer
			result := kv.Result{}
			if o.result != applied {
				result.Err = &wire.Error{Code: o.result}
			}
			items, results = append(items, item), append(results, result)
		}
		if got := repeatable(items, results); !slices.Equal(got, test.want) {
			t.Errorf("%s: %v are repeated, want %v", name, got, test.want)
		}
	}
}

// If the later write were sent to the new owner, the earlier one would look like a duplicate there.
func TestSequencedWriteDoesNotOvertakeARefusedOne(t *testing.T) {
	requests := []*kv.Request{
		{Key: []byte("1a"), Retry: kv.Retry{WriteID: wire.WriteID{Writer: 1, Number: 1}}},
		{Key: []byte("2a"), Retry: kv.Retry{WriteID: wire.WriteID{Writer: 1, Number: 2}}},
	}
	results := []kv.Result{
		{Reply: kv.Reply{Outcome: wire.NotApplied, Code: wire.CodeLocked}},
		{Err: &wire.Error{Code: wire.CodeSlotMoved}},
	}
	if got := repeatable(requests, results); len(got) > 0 {
		t.Errorf("%v are repeated", got)
	}
}

// scriptedBatches is a replica, and its results: the next errors of a list.
type scriptedBatches struct {
	kv.Replica
	errs       []error
	incomplete bool
	refusal    error    // of whole batches
	got        []string // the keys of each batch
}

func (s *scriptedBatches) ExecuteBatch(
	_ context.Context, requests []*kv.Request, _ kv.BatchOptions,
) (kv.ShardResults, error) {
	keys := ""
	for _, req := range requests {
		keys += string(req.Key)
	}
	s.got = append(s.got, keys)
	return s, s.refusal
}

func (s *scriptedBatches) Next() (_ kv.Reply, err error) {
	if len(s.errs) == 0 {
		return kv.Reply{}, wire.Invalid("more operations than expected")
	}
	err, s.errs = s.errs[0], s.errs[1:]
	return kv.Reply{}, err
}

func (s *scriptedBatches) Incomplete() bool { return s.incomplete }
func (s *scriptedBatches) Close()           {}

// The batch puts a, b and c, and gets d.
func TestBatchRepeatsOnlyWhatWasRefused(t *testing.T) {
	lost, refused := &kv.TransportError{Sent: true}, &wire.Error{Code: wire.CodeMisdirected}
	moved := &wire.Error{Code: wire.CodeSlotMoved, MovedTo: 1, Moved: "97-100"}
	const cut = "ok no-leader outcome-unknown shard-unreachable"
	for name, test := range map[string]struct {
		replica    scriptedBatches
		auto       bool
		sent, want string
	}{
		"cut": {scriptedBatches{errs: []error{nil, refused, lost, lost}}, false, "abcd", cut},
		"cut, incomplete": {
			scriptedBatches{errs: []error{nil, refused, lost, lost}, incomplete: true}, false, "abcd", cut,
		},
		"no reply": {
			scriptedBatches{refusal: lost}, false, "abcd", strings.Repeat("outcome-unknown ", 3) + "shard-unreachable",
		},
		"next leader": {
			scriptedBatches{errs: []error{nil, refused, refused, nil, wire.Invalid(""), nil}, incomplete: true},
			false,
			"abcd bc",
			"ok invalid-request ok ok",
		},
		"moved": {
			scriptedBatches{errs: []error{moved, nil, nil, moved, nil, wire.Invalid("")}, incomplete: true},
			false,
			"abcd ad",
			"ok ok ok invalid-request",
		},
		"auto-batch": {
			scriptedBatches{errs: []error{moved, refused, lost, lost}, incomplete: true},
			true,
			"abcd",
			"send-alone send-alone outcome-unknown shard-unreachable",
		},
	} {
		withStubs(t, func(t *testing.T, c *stubCluster) {
			c.dir.Install(wire.Table{
				Version:      1,
				SlotFunction: store.LastByte.String(),
				Slots:        make([]wire.Shard, store.SlotCount),
				Shards:       map[wire.Shard][]wire.Member{0: membersAt("n1")},
			})
			c.elect(c.n1)
			c.leaders.Learn(1, "n1")
			c.n1.data = &test.replica
			var items []kv.BatchItem
			for i, op := range []kv.Operation{kv.Put, kv.Put, kv.Put, kv.Get} {
				items = append(items, kv.BatchItem{Request: kv.Request{Operation: op, Key: []byte{'a' + byte(i)}}})
			}
			results, err := c.Batch(t.Context(), items, kv.BatchOptions{Auto: test.auto})
			if err != nil {
				t.Fatal(err)
			}
			codes := slices.Repeat([]string{"ok"}, len(items))
			for i := range items {
				if _, err := results.Next(); err != nil {
					codes[i] = string(wire.AsError(err).Code)
				}
			}
			if strings.Join(codes, " ") != test.want || strings.Join(test.replica.got, " ") != test.sent {
				t.Errorf("%s: %q after the batches %q", name, codes, test.replica.got)
			}
		})
	}
}
