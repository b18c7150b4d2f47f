package store

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
)

var genEntry = rapid.Custom(func(t *rapid.T) Entry {
	return Entry{
		Time:        rapid.Uint64().Draw(t, "time"),
		Stopwatch:   Reading{rapid.Uint64().Draw(t, "term"), rapid.Uint64().Draw(t, "reading")},
		ExpiryLimit: rapid.SampledFrom([]uint64{0, 0, 1, 300}).Draw(t, "expiry limit"),
		Commands:    rapid.SliceOfN(genCommand, 0, 10).Draw(t, "commands"),
	}
})

// normal removes differences that have no meaning: nil or empty slices.
func normal(e Entry) Entry {
	var commands []Command
	for _, c := range e.Commands {
		c.Key, c.Value = append([]byte{}, c.Key...), append([]byte{}, c.Value...)
		c.Members = append([]Member{}, c.Members...)
		commands = append(commands, c)
	}
	e.Commands = commands
	return e
}

func TestEntryRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e := genEntry.Draw(t, "entry")
		prefix := []byte("prefix")
		b := AppendEntry(bytes.Clone(prefix), e)
		if !bytes.HasPrefix(b, prefix) {
			t.Fatal("AppendEntry does not append")
		}
		b = b[len(prefix):]
		got, err := DecodeEntry(b)
		if err != nil || !reflect.DeepEqual(normal(got), normal(e)) {
			t.Fatalf("got %+v, %v", got, err)
		}
		if !bytes.Equal(AppendEntry(nil, got), b) {
			t.Fatal("two encodings of one entry")
		}
		bound := 55
		for _, c := range e.Commands {
			bound += c.EncodedSize()
		}
		if len(b) > bound {
			t.Fatalf("%d bytes, EncodedSize says at most %d", len(b), bound)
		}
	})
}

func TestEncodedSizeIsAnUpperLimit(t *testing.T) {
	const most = 1<<64 - 1
	c := Command{
		Kind: CommandPut, Key: make([]byte, 1024), Value: make([]byte, 1<<20), Condition: IfRevision, Revision: most,
		WriteID: wire.WriteID{Writer: most, Number: most, Nonce: 1<<32 - 1}, After: most, Account: 1<<32 - 1,
		TTL: most, Deadline: most,
	}
	id := Identity{strings.Repeat("c", 300), 1<<32 - 1, 1<<32 - 1, Hash, most, most}
	for _, c := range []Command{
		c,
		{Kind: CommandInit, Identity: &id},
		{Kind: CommandInit},
		{Kind: CommandTermStart, Node: "node"},
		{Kind: CommandRegisterShard, Shard: 1<<32 - 1, Members: make([]Member, 300)},
		{Kind: CommandSplit, Split: &Split{NewShard: 1<<32 - 1, Epoch: most}},
		{Kind: CommandPlanSplit, Split: &Split{Parent: 1<<32 - 1}},
	} {
		got := len(AppendEntry(nil, Entry{
			Time:        most,
			Stopwatch:   Reading{most, most},
			ExpiryLimit: most,
			Commands:    []Command{c},
		}))
		bound := c.EncodedSize() + 55
		if got > bound {
			t.Errorf("kind %d: %d bytes, bound %d", c.Kind, got, bound)
		}
	}
}

// Old logs must stay readable, so the bytes must not change.
func TestEntryFormat(t *testing.T) {
	id := identity(Hash)
	e := Entry{Time: 300, Stopwatch: Reading{Term: 7, Elapsed: 200}, Commands: []Command{
		{Kind: CommandInit, Identity: &id},
		{Kind: CommandTermStart, Node: "n"},
		put("k", "v").when(IfRevision, 200).under("i"),
		del("k").when(IfAbsent, 0),
		{Kind: CommandRegisterShard, Shard: 1, Members: []Member{{"a", "b", "c"}}},
		{Kind: CommandPrepareRestore, BaseRevision: 200},
		{Kind: CommandRestore, Revision: 200, BaseRevision: 201, Key: []byte("k"), Value: []byte("v")},
	}}
	check := func(want string) {
		t.Helper()
		b := AppendEntry(nil, e)
		if got := hex.EncodeToString(b[:len(b)-checksumBytes]); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if again, err := DecodeEntry(b); err != nil || !reflect.DeepEqual(normal(again), normal(e)) {
			t.Errorf("got  %+v, %v\nwant %+v", again, err, e)
		}
	}
	const head = "08" + "ac02" + "07" + "c801" + "00"
	check(head + "07" +
		"01" + "0474657374" + "00" + "01" + "02" + "8080808004" + "8080808004" +
		"02" + "016e" +
		"10" + "03" + "c801" + "00" + "0169" + "00" + "016b" + "0176" +
		"11" + "01" + "0000" + "016b" +
		"20" + "01" + "01" + "0161" + "0162" + "0163" +
		"21" + "c801" +
		"12" + "c801" + "c901" + "00" + "00" + "016b" + "0176")
	e.Commands = []Command{put("k", "v").by(5, 201)}
	e.Commands[0].WriteID.Nonce, e.Commands[0].After, e.Commands[0].Account = 6, 200, 7
	check(head + "01" + "10" + "00" + "c901" + "05" + "06" + "c801" + "07" + "016b" + "0176")
	e.Commands = []Command{
		{Kind: CommandTick},
		{Kind: CommandPut, Key: []byte("k"), Value: []byte("v"), TTL: 200},
		{Kind: CommandIncrement, Key: []byte("k"), Step: -2},
		{Kind: CommandSetExpiry, Key: []byte("k"), TTL: 1},
		{Kind: CommandDeletePrefix, Deletion: &PrefixDeletion{Prefix: "p", Above: "q", Buckets: WholeSlots(0)}},
	}
	check(head + "05" + "03" +
		"10" + "04" + "c801" + "0000" + "016b" + "0176" +
		"13" + "00" + "0000" + "016b" + "03" +
		"14" + "04" + "01" + "0000" + "016b" +
		"15" + "0170" + "0171" + "04" + "000000ff")
	e.Commands = []Command{
		{Kind: CommandPlanSplit, Split: &Split{Parent: 200, Buckets: WholeSlots(0, 9, 255)}},
		{Kind: CommandAdvanceSplit, Split: &Split{NewShard: 200, State: SplitHandedOver}},
		{Kind: CommandSplit, Split: &Split{NewShard: 200, Epoch: 201, Buckets: WholeSlots(0, 9, 255)}},
		{Kind: CommandReleaseSplit, Split: &Split{NewShard: 200}},
	}
	slots := "0c" + "000000ff" + "090009ff" + "ff00ffff"
	check(head + "04" + "22" + "c801" + slots + "23" + "c801" + "02" + "24" + "c801" + "c901" + slots + "25" + "c801")
	e.Commands = []Command{{Kind: CommandCommit, Key: []byte("k"), Transaction: &Transaction{
		ID: TransactionID{1}, Decision: ExecuteElse, Deadline: 200, ReadElsewhere: 201, Keys: [][]byte{[]byte("k")},
		FirstDeadlineElsewhere: 202,
	}}}
	check(head + "01" + "35" + "0000" + "016b" + "00" + "01" + strings.Repeat("00", 15) + "02" + "c801" + "c901" +
		"ca01" + "0000" + "00" + "00" + "00" + "01" + "016b")
	e.Commands = []Command{{Kind: CommandTransact, Key: []byte("k"), Transaction: &Transaction{
		Compare: []Comparison{
			{Kind: IsGreater, Key: []byte("k"), Number: -2},
			{Kind: IsLess, Key: []byte("k"), Number: 2},
		},
		Then: []Command{{Kind: CommandIncrement, Key: []byte("k"), Step: -2, Bounds: &Bounds{-1, 100}}},
	}}}
	check(head + "01" + "30" + "0000" + "016b" + "00" + strings.Repeat("00", 16) + "00" +
		"02" + "05" + "016b" + "03" + "06" + "016b" + "04" +
		"01" + "13" + "10" + "01" + "c801" + "0000" + "016b" + "03" + "00" + "00")
	e.Commands, e.ExpiryLimit = []Command{{Kind: CommandTick}}, 200
	check(head[:len(head)-2] + "c801" + "01" + "03")
}

func TestDamagedEntries(t *testing.T) {
	id := identity(Hash)
	e := AppendEntry(nil, Entry{
		Time:     1,
		Commands: []Command{{Kind: CommandInit, Identity: &id}, put("key", "value").under("i"), del("key")},
	})
	damaged := bytes.Clone(e)
	for i := range e {
		if _, err := DecodeEntry(e[:i]); !errors.Is(err, ErrEntry) {
			t.Fatalf("cut at %d: %v", i, err)
		}
		for bit := range 8 {
			damaged[i] ^= 1 << bit
			if _, err := DecodeEntry(damaged); !errors.Is(err, ErrEntry) {
				t.Fatalf("bit %d of byte %d: %v", bit, i, err)
			}
			damaged[i] ^= 1 << bit
		}
	}
	const head = "08" + "00" + "00" + "00" + "00"
	bodies := map[string]string{
		"newer version":          "09" + head[2:] + "00",
		"older version":          "07" + head[2:] + "00",
		"unknown flag":           head + "01" + "11" + "20" + "0000" + "00",
		"bounds of a put":        head + "01" + "10" + "10" + "0000" + "0000" + "00" + "00",
		"nonce too large":        head + "01" + "11" + "00" + "01" + "01" + "8080808010" + "00" + "00" + "00",
		"unknown command":        head + "01" + "0500",
		"bytes behind":           head + "00" + "00",
		"more than there is":     head + "ffffffff0f",
		"no minimal number":      "08" + "8000" + "00" + "00" + "00" + "00",
		"number too large":       "08" + "ffffffffffffffffff02" + "00" + "00" + "00" + "00",
		"shard too large":        head + "01" + "20" + "8080808010" + "00",
		"members than there is":  head + "01" + "20" + "00" + "ffff03",
		"key than there is":      head + "01" + "11" + "00" + "0000" + "05" + "61",
		"length overflows":       head + "01" + "11" + "00" + "0000" + "ffffffffffffffffff01",
		"unknown state of split": head + "01" + "23" + "01" + "04",
		"no state of split":      head + "01" + "23" + "01" + "00",
		"half a range of places": head + "01" + "22" + "01" + "02" + "0000",
		"ranges that touch":      head + "01" + "22" + "01" + "08" + "00000001" + "00020003",
		"range backwards":        head + "01" + "22" + "01" + "04" + "00020001",
	}
	for name, body := range bodies {
		b, err := hex.DecodeString(body)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := DecodeEntry(sealEntry(b)); !errors.Is(err, ErrEntry) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A short entry with large numbers in it must not cause a large allocation.
func TestDecodeEntryLimitsMemory(t *testing.T) {
	for _, body := range []string{
		"0800000000ffffffff0f", "08000000000120" + "00" + "ffffffff0f", "0800000000011000000000" + "ffffffff0f",
	} {
		b, err := hex.DecodeString(body)
		if err != nil {
			t.Fatal(err)
		}
		b = sealEntry(append(b, make([]byte, 1000)...))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if _, err := DecodeEntry(b); !errors.Is(err, ErrEntry) {
			t.Error(err)
		}
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; got > uint64(100*len(b)) {
			t.Errorf("%d bytes allocated for %d", got, len(b))
		}
	}
}

// TestCancelledDrainIsDecoded: data directories have this entry, so its encoding must not change.
func TestCancelledDrainIsDecoded(t *testing.T) {
	e, err := DecodeEntry(sealEntry([]byte("\x08\x00\x00\x00\x00\x01\x27\x02n3\x01d\x00\x00\x00\x00")))
	if err != nil {
		t.Fatal(err)
	}
	drained := Table{Nodes: []Node{{Name: "n3", Disk: "d", Draining: true}}}
	if next, code := drained.changeNode(&e.Commands[0]); code != OK || next.Nodes[0].Draining {
		t.Errorf("%v: %+v", code, next.Nodes)
	}
}
