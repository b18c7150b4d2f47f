package store

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
)

type logged struct {
	index, term uint64
	encoded     []byte
}

// Shards split at random while clients write and repeat their writes, and while replicas lag,
// restart, catch up from the log or from a snapshot, and get old entries again. Commands of splits
// are repeated at any time. After each step each key has exactly one owner, each key is there with
// its value and revision, and replicas at the same index have the same snapshot.
func TestShardsThatSplit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &splitCluster{groups: map[wire.Shard]*group{}, rows: map[string]Row{}, revision: map[string]Revision{}}
		for s := range wire.Shard(2) {
			id := Identity{Cluster: "c", Shard: s, ShardCount: 2, SlotFunction: LastByte}
			id.WriterBytes, id.IdempotencyBytes = 1<<20, 1<<20
			g := c.add(s, 0)
			for i := range g.replicas {
				g.replicas[i] = started(t, id)
			}
		}
		for range 6 { // one Repeat is too short for a split of a split
			t.Repeat(map[string]func(*rapid.T){
				"write":                  c.write,
				"write more":             c.write,
				"repeat a write":         c.repeatWrite,
				"plan":                   c.plan,
				"coordinate":             c.coordinate,
				"coordinate more":        c.coordinate,
				"repeat a split command": c.repeatSplitCommand,
				"make replica":           c.makeReplica,
				"make replica too":       c.makeReplica,
				"restart":                c.restart,
				"catch up":               c.catchUp,
				"":                       c.check,
			})
		}
	})
}

// splitCluster is a cluster with what its clients know.
type splitCluster struct {
	groups   map[wire.Shard]*group
	shards   []wire.Shard // keys of groups, ascending
	rows     map[string]Row
	revision map[string]Revision // of the last change, by key
	writes   int
	asked    []askedWrite
	commands []sentCommand
}

type askedWrite struct {
	command Command
	first   Result
}

type sentCommand struct {
	to      wire.Shard
	command Command
}

// group is a shard. The first replica is always up to date; the second may lag. Replicas of a new
// shard are nil until they are made.
type group struct {
	parent   wire.Shard
	replicas [2]*StateMachine
	log      []logged
	elapsed  uint64
}

func (c *splitCluster) add(s, parent wire.Shard) *group {
	g := &group{parent: parent}
	c.groups[s] = g
	c.shards = append(c.shards, s)
	return g
}

// propose applies an entry at the first replica. The log begins at index 2, in term 1 or 2.
func (c *splitCluster) propose(t *rapid.T, to wire.Shard, commands ...Command) []Result {
	g := c.groups[to]
	g.elapsed += rapid.Uint64Range(0, 500).Draw(t, "passes")
	const term = 2
	l := logged{
		uint64(2 + len(g.log)),
		term,
		AppendEntry(nil, Entry{Time: g.elapsed, Stopwatch: Reading{term, g.elapsed}, Commands: commands}),
	}
	g.log = append(g.log, l)
	results, err := g.replicas[0].Apply(l.index, l.term, l.encoded)
	if err != nil {
		t.Fatal(err)
	}
	return results
}

// live draws a shard that has its first replica.
func (c *splitCluster) live(t *rapid.T) wire.Shard {
	return rapid.SampledFrom(slices.DeleteFunc(slices.Clone(c.shards), func(s wire.Shard) bool {
		return c.groups[s].replicas[0] == nil
	})).Draw(t, "shard")
}

// owner returns the shard that owns a key. It reports false if no replica of this shard was made
// yet, so that only its parent has the content.
func (c *splitCluster) owner(t *rapid.T, key []byte) (owner wire.Shard, live bool) {
	owners := 0
	for _, s := range c.shards {
		if g := c.groups[s]; g.replicas[0] != nil && g.replicas[0].View().Owns(key) {
			owner, live = s, true
			owners++
		} else if g.replicas[0] == nil && c.child(s, 0) != nil && c.child(s, 0).Buckets.Has(BucketOf(key)) {
			owner = s
			owners++
		}
	}
	if owners != 1 {
		t.Fatalf("key %q has %d owners", key, owners)
	}
	return owner, live
}

// child returns what a replica of the parent keeps for a new shard.
func (c *splitCluster) child(of wire.Shard, replica int) *SplitSnapshot {
	parent := c.groups[c.groups[of].parent]
	if parent.replicas[replica] == nil {
		return nil
	}
	for _, p := range parent.replicas[replica].View().SplitSnapshots() {
		if p.NewShard == of {
			return p
		}
	}
	return nil
}

func (c *splitCluster) write(t *rapid.T) {
	var commands []Command
	for range rapid.IntRange(1, 6).Draw(t, "commands") {
		c.writes++
		w := put(fmt.Sprintf("%d%c", rapid.IntRange(0, 2).Draw(t, "key"), 'a'+rapid.IntRange(0, 5).Draw(t, "slot")),
			fmt.Sprint(c.writes))
		switch rapid.IntRange(0, 4).Draw(t, "kind") {
		case 0:
			w = del(string(w.Key))
		case 1:
			w = Command{Kind: CommandIncrement, Key: w.Key, Step: int64(c.writes)}
		}
		switch rapid.IntRange(0, 3).Draw(t, "idempotency") {
		case 0:
			w = w.by(uint64(c.writes), 1)
		case 1, 2:
			w = w.under(fmt.Sprint("request", c.writes))
		}
		commands = append(commands, w)
	}
	to := c.live(t)
	for i, r := range c.propose(t, to, commands...) {
		if owner, _ := c.owner(t, commands[i].Key); (r.Code == NotOwner) != (owner != to) {
			t.Fatalf("shard %d says %v for slot %d of shard %d", to, r.Code, r.Slot, owner)
		}
		c.note(t, commands[i], r)
	}
}

// note remembers what a client learns from a result.
func (c *splitCluster) note(t *rapid.T, w Command, r Result) {
	if r.Code == NotOwner {
		return
	}
	if r.Code != NotFound && (r.Revision <= c.revision[string(w.Key)] || !r.Code.Applied()) {
		t.Fatalf("%+v: %+v, want a revision above %d", w, r, c.revision[string(w.Key)])
	}
	c.revision[string(w.Key)] = max(c.revision[string(w.Key)], r.Revision)
	before, _ := strconv.ParseInt(string(c.rows[string(w.Key)].Value), 10, 64)
	delete(c.rows, string(w.Key))
	if w.Kind == CommandIncrement {
		if r.Number != before+w.Step {
			t.Fatalf("%+v: %+v after %d", w, r, before)
		}
		w.Value = strconv.AppendInt(nil, r.Number, 10)
	}
	if w.Kind != CommandDelete {
		c.rows[string(w.Key)] = Row{Value: w.Value, Revision: r.Revision}
	}
	if w.IsRepeatable() {
		c.asked = append(c.asked, askedWrite{w, r})
	}
}

// repeatWrite sends a write with a write id or an idempotency key again.
func (c *splitCluster) repeatWrite(t *rapid.T) {
	if len(c.asked) == 0 {
		t.Skip("nothing was written")
	}
	a := rapid.SampledFrom(c.asked).Draw(t, "write")
	owner, live := c.owner(t, a.command.Key)
	if !live {
		t.Skip("the new shard does not run yet")
	}
	r := c.propose(t, owner, a.command)[0]
	if !r.Replayed || r.Code != a.first.Code || r.Revision != a.first.Revision || r.Number != a.first.Number ||
		r.ReplayIndex >= uint64(len(c.groups[owner].log)+1) {
		t.Fatalf("%+v again at shard %d: %+v, first %+v", a.command, owner, r, a.first)
	}
}

// manage sends a command of a split.
func (c *splitCluster) manage(t *rapid.T, to wire.Shard, kind CommandKind, s Split) Result {
	command := Command{Kind: kind, Split: &s}
	c.commands = append(c.commands, sentCommand{to, command})
	r := c.propose(t, to, command)[0]
	if r.Code != OK {
		t.Fatalf("shard %d, command %d %+v: %+v", to, kind, s, r)
	}
	return r
}

func (c *splitCluster) table() Table {
	table, _ := c.groups[0].replicas[0].View().Table()
	return table
}

func (c *splitCluster) plan(t *rapid.T) {
	s := Split{Parent: c.live(t)}
	for slot := Slot('a'); slot <= 'f'; slot++ {
		s.Buckets = s.Buckets.Union(pick(t, "leaves", "", WholeSlots(slot), bucketRange(slot, 0, 127),
			bucketRange(slot, 64, 191)))
	}
	s.Buckets = s.Buckets.Intersection(c.table().Buckets[s.Parent])
	busy := slices.ContainsFunc(c.table().Splits, func(other Split) bool {
		return other.Parent == s.Parent || other.NewShard == s.Parent
	})
	if busy || s.Buckets == "" || s.Buckets == c.table().Buckets[s.Parent] {
		t.Skip("cannot split")
	}
	r := c.manage(t, 0, CommandPlanSplit, s)
	if c.groups[r.Shard] != nil {
		t.Fatalf("shard %d was given out twice", r.Shard)
	}
	c.add(r.Shard, s.Parent)
}

// coordinate takes the next step of an unfinished split.
func (c *splitCluster) coordinate(t *rapid.T) {
	if len(c.table().Splits) == 0 {
		t.Skip("no split")
	}
	s := rapid.SampledFrom(c.table().Splits).Draw(t, "split")
	switch made := c.groups[s.NewShard].replicas; {
	case s.State == SplitPlanned && c.child(s.NewShard, 0) == nil && made[0] == nil:
		c.manage(t, s.Parent, CommandSplit, s)
	case s.State == SplitPlanned:
		s.State = SplitHandedOver
		c.manage(t, 0, CommandAdvanceSplit, s)
	case made[0] != nil && made[1] != nil:
		c.manage(t, s.Parent, CommandReleaseSplit, s)
		s.State = SplitDone
		c.manage(t, 0, CommandAdvanceSplit, s)
	}
}

// repeatSplitCommand sends a late copy of a command. It must change nothing.
func (c *splitCluster) repeatSplitCommand(t *rapid.T) {
	if len(c.commands) == 0 {
		t.Skip("no split")
	}
	again := rapid.SampledFrom(c.commands).Draw(t, "command")
	m := c.groups[again.to].replicas[0]
	before := m.View()
	r := c.propose(t, again.to, again.command)[0]
	want := OK
	if again.command.Kind == CommandPlanSplit {
		want = SplitRefused
	}
	if r.Code != want || before.Digest() != m.View().Digest() || !sameTable(before, m.View()) ||
		len(before.SplitSnapshots()) != len(m.View().SplitSnapshots()) {
		t.Fatalf("a late copy of %+v %+v: %v", again.command, again.command.Split, r.Code)
	}
}

// makeReplica makes a replica of a new shard from what the same node has of the parent.
func (c *splitCluster) makeReplica(t *rapid.T) {
	s, i := rapid.SampledFrom(c.shards).Draw(t, "shard"), rapid.IntRange(0, 1).Draw(t, "replica")
	if c.groups[s].replicas[i] != nil || s < 2 || c.child(s, i) == nil {
		t.Skip("it exists, or cannot be made yet")
	}
	c.groups[s].replicas[i] = NewFromSplitSnapshot(c.child(s, i))
}

// restart goes on with a state machine made from the snapshot of the same replica.
func (c *splitCluster) restart(t *rapid.T) {
	g, i := c.groups[c.live(t)], rapid.IntRange(0, 1).Draw(t, "replica")
	if g.replicas[i] == nil {
		t.Skip("no such replica")
	}
	g.replicas[i] = restored(t, snapshotOf(t, g.replicas[i].View()))
}

// catchUp brings the second replica up to date, by a snapshot of the first, or by the log with
// entries that it has applied already.
func (c *splitCluster) catchUp(t *rapid.T) {
	g := c.groups[c.live(t)]
	if g.replicas[1] == nil {
		t.Skip("no such replica")
	}
	if rapid.Bool().Draw(t, "by snapshot") {
		if err := g.replicas[1].Restore(bytes.NewReader(snapshotOf(t, g.replicas[0].View()))); err != nil {
			t.Fatal(err)
		}
	}
	for _, l := range g.log {
		if _, err := g.replicas[1].Apply(l.index, l.term, l.encoded); err != nil {
			t.Fatal(err)
		}
	}
}

func (c *splitCluster) check(t *rapid.T) {
	keys := 0
	for key := range c.revision {
		c.owner(t, []byte(key))
	}
	for _, s := range c.shards {
		g := c.groups[s]
		if g.replicas[0] == nil {
			if p := c.child(s, 0); p != nil {
				keys += int(p.view.Keys())
			}
			continue
		}
		v := g.replicas[0].View()
		keys += int(v.Keys())
		v.Scan(Selection{}, func(key []byte, got Row) bool {
			want, ok := c.rows[string(key)]
			if !ok || !bytes.Equal(got.Value, want.Value) || got.Revision != want.Revision {
				t.Fatalf("shard %d has %q as %+v, want %+v", s, key, got, want)
			}
			return true
		})
		other := g.replicas[1]
		if other != nil && other.View().Index() == v.Index() &&
			!bytes.Equal(snapshotOf(t, other.View()), snapshotOf(t, v)) {
			t.Fatalf("the replicas of shard %d differ", s)
		}
	}
	if keys != len(c.rows) {
		t.Fatalf("%d keys, want %d", keys, len(c.rows))
	}
}
