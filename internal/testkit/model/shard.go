package model

import (
	"cmp"
	"crypto/sha256"
	"maps"

	"github.com/kvorum/kvorum/store"
)

const slotCount = 256

// Shard is the state of one shard. Its fields are read only. It is not safe for concurrent use.
type Shard struct {
	Identity       *store.Identity // nil before the first init
	Index, Term    uint64          // of the last entry
	Elapsed        uint64          // the replicated clock, in ms
	Epoch          store.Epoch
	Slots          [slotCount]Slot
	Rows           map[string]store.Row // also hidden ones; see Get
	Requests       map[RequestID]*Request
	Locks          map[string]Lock
	Decisions      map[DecisionID]Decision
	SplitSnapshots map[store.Shard]SplitSnapshot // by new shard, until they are released
	Table          *Table                        // nil except at shard 0

	wallClock uint64          // of the last entry, ms since 1970
	stopwatch store.Reading   // the last one that was counted
	expiring  map[string]bool // keys of the rows with a time to live or a deadline
	inherited uint64          // number of entries in the logs of all parents, up to their splits
	effects   Effects         // of the present entry
}

// Slot is what a shard knows about one slot.
type Slot struct {
	store.Ownership
	Revision  store.Revision
	restoring store.Revision // identifies the restore that may store rows; 0: none
}

// Effects lists what one entry did, each in its order.
type Effects struct {
	Results        []store.Result // one for each command
	Changes        []Change
	Decided        []Decision
	Unlocked       []Unlock
	SplitSnapshots []SplitSnapshot
	HasLocks       bool // afterwards
}

// Change is what a watcher must see.
type Change struct {
	Kind     store.ChangeKind
	Key      string
	Revision store.Revision
	Row      store.Row // if it was stored
}

// New returns a shard before its first entry.
func New() *Shard {
	return &Shard{
		Rows: map[string]store.Row{}, Requests: map[RequestID]*Request{}, Locks: map[string]Lock{},
		Decisions: map[DecisionID]Decision{}, SplitSnapshots: map[store.Shard]SplitSnapshot{}, expiring: map[string]bool{},
	}
}

// Clone returns an independent copy.
func (s *Shard) Clone() *Shard {
	c := *s
	c.Rows, c.Requests, c.Locks = maps.Clone(s.Rows), maps.Clone(s.Requests), maps.Clone(s.Locks)
	c.Decisions, c.SplitSnapshots, c.expiring = maps.Clone(s.Decisions), maps.Clone(s.SplitSnapshots), maps.Clone(s.expiring)
	if s.Table != nil {
		c.Table = s.Table.clone()
	}
	return &c
}

// SlotOf returns the slot of a key, by the slot function of the cluster; 0 before the first init.
func (s *Shard) SlotOf(key string) store.Slot {
	switch {
	case s.Identity != nil && s.Identity.SlotFunction == store.Hash:
		return store.Slot(sha256.Sum256([]byte(key))[0])
	case s.Identity == nil || key == "":
		return 0
	}
	return store.Slot(key[len(key)-1])
}

// Apply executes the next entry of the log. The shard keeps references to it.
func (s *Shard) Apply(index, term uint64, e store.Entry) Effects {
	s.Index, s.Term, s.effects = index, term, Effects{}
	s.countTime(e.Stopwatch)
	s.expire(e.Time, e.ExpiryLimit)
	for i := range e.Commands {
		c := &e.Commands[i]
		s.removeHidden(c)
		r := s.execute(c)
		r.Epoch = cmp.Or(r.Epoch, s.Epoch)
		s.removeHidden(c)
		s.effects.Results = append(s.effects.Results, r)
	}
	s.effects.HasLocks = len(s.Locks) > 0
	return s.effects
}

func (s *Shard) execute(c *store.Command) store.Result {
	if s.Identity == nil && c.Kind != store.CommandInit {
		return store.Result{Code: store.Uninitialised}
	}
	switch c.Kind {
	case store.CommandInit:
		return store.Result{Code: s.init(c.Identity)}
	case store.CommandTermStart, store.CommandTick:
		return store.Result{Code: store.OK}
	case store.CommandPut, store.CommandDelete, store.CommandIncrement, store.CommandSetExpiry, store.CommandRestore:
		return s.ifOwner(c, s.writeUnlessLocked)
	case store.CommandDeletePrefix:
		return s.deletePrefix(c.Deletion)
	case store.CommandPrepareRestore:
		return s.prepareRestore(c.SlotRevision)
	case store.CommandTransact:
		return s.ifOwner(c, s.transact)
	case store.CommandPrepare:
		return s.prepare(c)
	case store.CommandCommit:
		return s.ifOwner(c, s.commit)
	case store.CommandDecide:
		return s.ifOwner(c, s.decide)
	case store.CommandFinish:
		return s.finish(c.Transaction)
	case store.CommandForget:
		return s.ifOwner(c, s.forget)
	case store.CommandSplit:
		return store.Result{Code: s.split(c.Split)}
	case store.CommandReleaseSplit:
		return store.Result{Code: s.releasePart(c.Split.NewShard)}
	}
	return s.changeTable(c)
}

// init takes the first valid identity. At the start the owner of a slot is slot % shard count.
func (s *Shard) init(id *store.Identity) store.Code {
	isValid := id.Cluster != "" && uint32(id.Shard) < id.ShardCount && id.ShardCount <= slotCount &&
		(id.SlotFunction == store.LastByte || id.SlotFunction == store.Hash)
	if s.Identity == nil && isValid {
		s.Identity, s.Epoch = id, 1
		for slot := uint32(id.Shard); slot < slotCount; slot += id.ShardCount {
			s.Slots[slot].Ownership = store.Ownership{Owned: true, Epoch: 1}
		}
		if id.Shard == 0 {
			s.Table = newTable(id.ShardCount)
		}
	}
	if s.Identity == nil || *s.Identity != *id {
		return store.IdentityMismatch
	}
	return store.OK
}

// ifOwner executes a command if the shard owns the slot of its key.
func (s *Shard) ifOwner(c *store.Command, execute func(*store.Command) store.Result) store.Result {
	slot := s.SlotOf(string(c.Key))
	if !s.Slots[slot].Owned {
		return s.notOwner(slot)
	}
	r := execute(c)
	if r.Code != store.NotOwner { // otherwise it names the slot of another key
		r.Slot = slot
	}
	return r
}

func (s *Shard) notOwner(slot store.Slot) store.Result {
	return store.Result{Code: store.NotOwner, Slot: slot, Shard: s.Slots[slot].MovedTo}
}

func contains(set store.SlotSet, slot store.Slot) bool { return set[slot/8]>>(slot%8)&1 == 1 }

func slotsIn(set store.SlotSet) []store.Slot {
	return slotsWhere(func(slot store.Slot) bool { return contains(set, slot) })
}

// slotsWhere returns slots in ascending order.
func slotsWhere(matches func(store.Slot) bool) (slots []store.Slot) {
	for slot := range slotCount {
		if matches(store.Slot(slot)) {
			slots = append(slots, store.Slot(slot))
		}
	}
	return slots
}
