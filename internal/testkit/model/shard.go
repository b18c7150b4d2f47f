package model

import (
	"cmp"
	"maps"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Shard is the state of one shard. Callers must not modify its fields. It is not safe for
// concurrent use.
type Shard struct {
	Identity       *store.Identity // nil before the first init
	Index, Term    uint64          // of the last entry
	Elapsed        uint64          // the replicated clock, in ms
	Epoch          store.Epoch
	Revision       store.Revision
	SlotRevisions  [slotCount]store.Revision // revision of the last change in each slot
	Owned          *Buckets                  // never modified, only replaced, so clones can share it
	OwnerSince     store.Epoch
	Handovers      map[wire.Shard]*Buckets // the buckets that splits have handed to each new shard
	Rows           map[string]store.Row    // includes hidden rows; see Get
	Requests       map[RequestID]*Request
	Writers        map[uint64]*Request
	Locks          map[string]Lock
	Decisions      map[DecisionID]Decision
	SplitSnapshots map[wire.Shard]SplitSnapshot // by new shard, until they are released
	Table          *Table                       // nil except at shard 0

	wallClock uint64          // of the last entry, ms since 1970
	stopwatch store.Reading   // the last reading that was added to Elapsed
	expiring  map[string]bool // keys of the rows with a time to live or a deadline
	inherited uint64          // number of entries in the logs of all parents, up to their splits
	restored  store.Revision  // identifies the last restore; 0: none
	restoring bool            // no client has written since the last restore began
	effects   Effects         // of the current entry
}

// Effects lists what one entry did. Each list is in the order of execution.
type Effects struct {
	Results        []store.Result // one for each command
	Changes        []Change
	Decided        []Decision
	Unlocked       []Unlock
	SplitSnapshots []SplitSnapshot
	HasLocks       bool // whether any key is locked after the entry
}

// Change is what a watcher must see.
type Change struct {
	Kind     store.ChangeKind
	Key      string
	Revision store.Revision
	Row      store.Row // set only if Kind is Stored
}

// New returns a shard before its first entry.
func New() *Shard {
	return &Shard{
		Owned:          new(Buckets),
		Handovers:      map[wire.Shard]*Buckets{},
		Rows:           map[string]store.Row{},
		Requests:       map[RequestID]*Request{},
		Writers:        map[uint64]*Request{},
		Locks:          map[string]Lock{},
		Decisions:      map[DecisionID]Decision{},
		SplitSnapshots: map[wire.Shard]SplitSnapshot{},
		expiring:       map[string]bool{},
	}
}

// Clone returns an independent copy.
func (s *Shard) Clone() *Shard {
	c := *s
	c.Rows, c.Requests, c.Locks = maps.Clone(s.Rows), maps.Clone(s.Requests), maps.Clone(s.Locks)
	c.Writers, c.Decisions = maps.Clone(s.Writers), maps.Clone(s.Decisions)
	c.SplitSnapshots = maps.Clone(s.SplitSnapshots)
	c.expiring = maps.Clone(s.expiring)
	c.Handovers = maps.Clone(s.Handovers)
	if s.Table != nil {
		c.Table = s.Table.clone()
	}
	return &c
}

// Apply executes the next entry of the log. The shard keeps references to it.
func (s *Shard) Apply(index, term uint64, e store.Entry) Effects {
	s.Index, s.Term, s.effects = index, term, Effects{}
	before := s.Elapsed / period
	if s.countTime(e.Stopwatch); s.Elapsed/period > before {
		s.forgetOldRequests()
	}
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
		return s.prepareRestore(c.BaseRevision)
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

// init sets the shard's identity if it has none yet and id is valid. It fails unless the shard then
// has exactly this identity.
func (s *Shard) init(id *store.Identity) store.Code {
	isValid := id.Cluster != "" && uint32(id.Shard) < id.ShardCount && id.ShardCount <= maxShards &&
		(id.SlotFunction == store.LastByte || id.SlotFunction == store.Hash)
	if s.Identity == nil && isValid {
		s.Identity, s.Epoch = id, 1
		s.Owned = bucketsWhere(func(bucket int) bool { return firstOwner(id, bucket) == int(id.Shard) })
		s.OwnerSince = 1
		if id.Shard == 0 {
			s.Table = newTable(id)
		}
	}
	if s.Identity == nil || *s.Identity != *id {
		return store.IdentityMismatch
	}
	return store.OK
}

// ifOwner executes a command if the shard owns its key.
func (s *Shard) ifOwner(c *store.Command, execute func(*store.Command) store.Result) store.Result {
	if !s.Owned.Has(string(c.Key)) {
		return s.notOwner(BucketOf(string(c.Key)))
	}
	r := execute(c)
	if r.Code != store.NotOwner { // a NotOwner result already has the slot of the key that the shard does not own
		r.Slot = slotOf(string(c.Key))
	}
	return r
}

func (s *Shard) notOwner(bucket int) store.Result {
	return store.Result{Code: store.NotOwner, Slot: store.Slot(bucket / bucketsPerSlot), Shard: s.MovedTo(bucket)}
}
