package store

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
)

// pick draws one of the values. Duplicates are weights.
func pick[T any](t *rapid.T, label string, values ...T) T {
	return rapid.SampledFrom(values).Draw(t, label)
}

// topics are kinds of commands that belong together.
var topics = [][]CommandKind{
	{
		CommandPrepare, CommandPut, CommandFinish, CommandCommit, CommandDelete, CommandIncrement, CommandSetExpiry,
		CommandDeletePrefix,
	},
	{
		CommandCommit, CommandTransact, CommandPrepare, CommandPrepare, CommandDecide, CommandDecide, CommandFinish,
		CommandFinish, CommandForget,
	},
	{CommandPut, CommandIncrement, CommandPut, CommandDelete, CommandIncrement, CommandSetExpiry},
	{CommandPrepareRestore, CommandRestore, CommandRestore, CommandRestore, CommandDelete},
	{CommandPut, CommandDeletePrefix, CommandTick, CommandTermStart, CommandInit},
	{
		CommandPlanSplit, CommandPlanAutomaticSplit, CommandAdvanceSplit, CommandSplit, CommandReleaseSplit,
		CommandRegisterShard,
	},
	{
		CommandRegisterNode, CommandRegisterNode, CommandDrainNode, CommandDrainNode, CommandCancelDrain,
		CommandRemoveNode, CommandRemoveNode, CommandCreateToken, CommandRevokeToken,
	},
	{CommandInitSettings, CommandChangeSettings, CommandRegisterReadReplicas, CommandPlanAutomaticSplit},
}

// The exported generators are for package store_test.
var (
	genKey = rapid.Custom(func(t *rapid.T) []byte {
		return fmt.Appendf(nil, "%s%d%c",
			pick(t, "prefix", "", "k"), rapid.IntRange(0, 9).Draw(t, "n"), pick(t, "last", 'a', 'a', 'b', 'c', 0, 0xff))
	})
	genCommand  = commandsOf(slices.Concat(topics...), genKey)
	GenIdentity = rapid.SampledFrom([]Identity{
		{Cluster: "c", ShardCount: 1, SlotFunction: LastByte, WriterBytes: 500, IdempotencyBytes: 500},
		{Cluster: "c", ShardCount: 1, SlotFunction: LastByte, WriterBytes: 1 << 20, IdempotencyBytes: 1 << 20},
		{Cluster: "c", ShardCount: 1, SlotFunction: Hash, WriterBytes: 1000, IdempotencyBytes: 1000},
		{Cluster: "c", ShardCount: 2, SlotFunction: Hash, WriterBytes: 1 << 20, IdempotencyBytes: 1 << 20},
		{Cluster: "c", ShardCount: 3, SlotFunction: LastByte, WriterBytes: 1 << 20, IdempotencyBytes: 1 << 20},
		{Cluster: "c", ShardCount: 3, Shard: 1, SlotFunction: LastByte, WriterBytes: 200, IdempotencyBytes: 1000},
		{Cluster: "c", ShardCount: 3, Shard: 3, SlotFunction: LastByte},
	})
	GenBuckets = rapid.SampledFrom([]BucketSet{
		WholeSlots('a'),
		WholeSlots('b', 0),
		WholeSlots('a', 'b', 'c'),
		WholeSlots('c', 'f', 'i'),
		WholeSlots(1, 4),
		"",
		AllBuckets(),
		bucketRange('a', 0, 127),
		bucketRange('a', 128, 191).Union(bucketRange('b', 64, 255)),
		bucketRange('a', 192, 255).Union(WholeSlots('c')),
		bucketRange('a', 0, 60).Union(bucketRange(0xff, 0, 127)),
	})
)

// DrawCommands returns a generator for a few topics and keys, so that its commands often meet.
func DrawCommands(t *rapid.T) *rapid.Generator[Command] {
	kinds := slices.Concat(rapid.SliceOfN(rapid.SampledFrom(topics), 1, 3).Draw(t, "topics")...)
	return commandsOf(kinds, rapid.SampledFrom(rapid.SliceOfN(genKey, 2, 12).Draw(t, "keys")))
}

func commandsOf(kinds []CommandKind, keys *rapid.Generator[[]byte]) *rapid.Generator[Command] {
	return rapid.Custom(func(t *rapid.T) Command {
		c := Command{Kind: pick(t, "kind", kinds...)}
		switch c.Kind {
		case CommandPut, CommandDelete, CommandIncrement, CommandSetExpiry:
			c = drawWrite(t, c.Kind, keys.Draw(t, "key"))
		case CommandRestore:
			c = drawOperation(t, c.Kind, keys.Draw(t, "key"))
			c.Revision = pick[Revision](t, "revision", 1, 2, 3, 0)
			fallthrough
		case CommandPrepareRestore:
			c.BaseRevision = pick[Revision](t, "base revision", 50, 50, 2, 50+RestoreStep, 0)
		case CommandTransact, CommandPrepare, CommandDecide, CommandFinish, CommandForget, CommandCommit:
			c.Key, c.Transaction = keys.Draw(t, "primary"), drawTransaction(t, c.Kind, keys)
			drawRetryFields(t, &c)
		case CommandDeletePrefix:
			c.Deletion = &PrefixDeletion{
				Prefix:  pick(t, "prefix", "", "k", "k1"),
				Above:   pick(t, "above", "", string(keys.Draw(t, "key"))),
				Buckets: GenBuckets.Draw(t, "slots"),
			}
		default:
			drawAdministration(t, &c)
		}
		return c
	})
}

// drawRetryFields gives a command nothing, an idempotency key or a write id. Each may be one that
// many requests share, or one that is probably new.
func drawRetryFields(t *rapid.T, c *Command) {
	fresh := rapid.Uint64Min(3).Draw(t, "new name")
	switch pick(t, "retry", "none", "write id", "write id", "idempotency key") {
	case "none":
		return
	case "write id":
		c.WriteID = wire.WriteID{
			Writer: pick(t, "writer", 1, 2, fresh, fresh),
			Number: rapid.Uint64Range(1, 5).Draw(t, "number"),
			Nonce:  pick[uint32](t, "nonce", 0, 0, math.MaxUint32),
		}
		c.After = pick[uint64](t, "after", 0, 0, 0, 1, 3)
	default:
		c.IdempotencyKey = pick(t, "idempotency key", fmt.Sprint("a-long-key-", fresh), "shared")
	}
	c.Account = pick[Account](t, "account", 0, 0, 1, math.MaxUint32)
}

func drawOperation(t *rapid.T, kind CommandKind, key []byte) Command {
	c := Command{Kind: kind, Key: key}
	switch kind {
	case CommandGet, CommandDelete:
		return c
	case CommandPut, CommandRestore:
		c.Value = []byte(pick(t, "value", "", "1", "2", "9223372036854775807", strings.Repeat("long", 30)))
	case CommandIncrement:
		c.Step = pick[int64](t, "step", 1, 1, 5, -1, 0, math.MinInt64, math.MaxInt64)
		c.Bounds = pick(t, "bounds", nil, nil, &Bounds{0, math.MaxInt64}, &Bounds{math.MinInt64, 1},
			&Bounds{1, 2}, &Bounds{})
	}
	switch pick(t, "expiry", "none", "time to live", "deadline") {
	case "time to live":
		c.TTL = pick[uint64](t, "time to live", 1000, 1, 2000, period)
	case "deadline":
		c.Deadline = pick[uint64](t, "deadline", 2000, 3000, 1000)
	}
	return c
}

func drawWrite(t *rapid.T, kind CommandKind, key []byte) Command {
	c := drawOperation(t, kind, key)
	c.Condition = pick(t, "condition", Always, Always, Always, IfAbsent, IfPresent, IfRevision)
	if c.Condition == IfRevision {
		c.Revision = Revision(rapid.IntRange(0, 30).Draw(t, "revision"))
	}
	drawRetryFields(t, &c)
	return c
}

func drawTransaction(t *rapid.T, kind CommandKind, keys *rapid.Generator[[]byte]) *Transaction {
	o := &Transaction{
		ID:       TransactionID{pick[byte](t, "id", 1, 2, 3)},
		Decision: pick(t, "decision", ExecuteThen, ExecuteElse, Abort, Undecided),
	}
	for range rapid.IntRange(0, 2).Draw(t, "comparisons") {
		c := Comparison{
			Kind: pick(t, "kind", IsAbsent, IsPresent, HasValue, AtRevision, IsGreater, IsLess),
			Key:  keys.Draw(t, "key"),
		}
		switch c.Kind {
		case HasValue:
			c.Value = []byte(pick(t, "value", "", "1"))
		case IsGreater, IsLess:
			c.Number = pick[int64](t, "number", 0, 1, -1, 2, math.MinInt64, math.MaxInt64)
		case AtRevision:
			c.Revision = Revision(rapid.IntRange(0, 9).Draw(t, "revision"))
		}
		o.Compare = append(o.Compare, c)
	}
	for _, list := range []*[]Command{&o.Then, &o.Else} {
		for _, key := range rapid.SliceOfNDistinct(keys, 0, 3, func(key []byte) string { return string(key) }).Draw(t,
			"operations") {
			*list = append(*list, drawOperation(t,
				pick(t, "kind", CommandPut, CommandIncrement, CommandGet, CommandDelete, CommandSetExpiry), key))
		}
	}
	o.Keys = append(o.Keys, rapid.SliceOfN(keys, 0, 4).Draw(t, "keys")...)
	if kind == CommandCommit {
		o.Deadline = pick[uint64](t, "deadline", maxTime, maxTime, 1000, 0)
		o.ReadElsewhere = pick[uint32](t, "read elsewhere", 0, MaxTransactionReads, 0, MaxTransactionReads-1)
		o.FirstDeadlineElsewhere = pick[uint64](t, "first deadline elsewhere", 0, 0, 2000, 1000)
	}
	if kind == CommandCommit || kind == CommandDecide {
		known := rapid.SliceOfN(rapid.SampledFrom([]KeptResult{{}, {Code: Created}, {Incremented, 0, -300}}), 0, 4)
		o.KnownThen = append(o.KnownThen, known.Draw(t, "known then")...)
		o.KnownElse = append(o.KnownElse, known.Draw(t, "known else")...)
	}
	return o
}

func drawAdministration(t *rapid.T, c *Command) {
	shard, name := wire.Shard(rapid.IntRange(0, 5).Draw(t, "shard")), pick(t, "name", "n1", "n2", "n3")
	switch c.Kind {
	case CommandInit:
		c.Identity = new(GenIdentity.Draw(t, "identity"))
	case CommandRegisterShard, CommandRegisterReadReplicas:
		c.Shard = shard
		c.Members = pick(t, "members", []Member{{name, "peer:1", "api:1"}, {"n4", "peer:2", "api:2"}}, nil)
	case CommandPlanSplit:
		c.Split = &Split{Parent: shard, Buckets: GenBuckets.Draw(t, "slots")}
	case CommandPlanAutomaticSplit:
		c.Split = &Split{Parent: shard, Buckets: GenBuckets.Draw(t, "slots"), Epoch: pick[Epoch](t, "epoch", 1, 2)}
	case CommandSplit:
		c.Split = &Split{NewShard: shard, Buckets: GenBuckets.Draw(t, "slots"), Epoch: pick[Epoch](t, "epoch", 1, 2, 3)}
	case CommandAdvanceSplit:
		c.Split = &Split{NewShard: shard, State: pick(t, "state", SplitHandedOver, SplitDone, SplitPlanned)}
	case CommandReleaseSplit:
		c.Split = &Split{NewShard: shard}
	case CommandDrainNode, CommandRemoveNode:
		c.Staying = pick(t, "staying", nil, nil, []string{"n1"}, []string{"n2"})
		fallthrough
	case CommandRegisterNode, CommandCancelDrain:
		c.ClusterNode = &Node{
			Name:      name,
			Disk:      name + pick(t, "disk", "a", "b"),
			Zone:      pick(t, "zone", "", "z"),
			Draining:  rapid.Bool().Draw(t, "draining"),
			NonVoting: rapid.Bool().Draw(t, "non-voting"),
		}
	case CommandChangeSettings, CommandInitSettings:
		c.Settings = &SettingsChange{
			Replicas:   pick(t, "replicas", nil, new(uint32(3)), new(uint32(5))),
			LeaderZone: pick(t, "zone", nil, new(""), new("z")),
		}
		c.Settings.AutoSplit = pick(t, "auto split", nil, new(false), new(true))
	case CommandCreateToken, CommandRevokeToken:
		prefix := strings.Repeat("p", pick(t, "length", 1, MaxTokenPermissions-17, MaxTokenPermissions-16))
		c.Token = &Token{
			ID:    pick(t, "id", "1", "2"),
			Name:  name,
			Read:  []string{prefix},
			Write: []string{"w"},
			Admin: rapid.Bool().Draw(t, "admin"),
		}
	}
}
