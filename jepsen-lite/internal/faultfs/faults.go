package faultfs

import "time"

// Faults are active until the next call of Set. The zero value is a healthy disk.
type Faults struct {
	SlowFsync  time.Duration // additional duration of each fsync
	StallFsync bool          // fsyncs wait until this is false again
	// Reads return EIO. The kernel's cache is dropped, so this also affects mapped files: the
	// process gets SIGBUS.
	FailReads  bool
	FailWrites bool // writes return EIO
	FailFsyncs bool // fsyncs return EIO, and the data stays unsynced
	// ForgetOnEIO makes an fsync that fails because of FailFsyncs mark the data as written, as
	// Linux does. A later fsync then does not write the data.
	ForgetOnEIO bool
	// Full limits the disk to the space that was in use when Full was set. Writes that need more
	// space return ENOSPC. Removing files frees space.
	Full bool
	// With Full: overwriting existing data needs space too, as on btrfs and ZFS.
	CopyOnWrite bool
	// fsync returns success but does nothing. Raft does not promise to survive this: acknowledged
	// writes can be lost.
	LyingFsync bool
}

// Counters prove that faults had an effect. They never decrease, not even after a power cut.
type Counters struct {
	Fsyncs  int64 // successful fsyncs of files and directories
	Delayed int64 // fsyncs delayed by SlowFsync
	Stalled int64 // fsyncs that waited because of StallFsync
	Lied    int64 // fsyncs with unsynced data that LyingFsync skipped

	ReadErrors, WriteErrors, FsyncErrors int64 // calls that returned EIO
	NoSpace                              int64 // calls that returned ENOSPC
	Forgotten                            int64 // writes that were lost because of ForgetOnEIO

	Lost Loss // by power cuts
}

// Loss is the data that power cuts destroyed.
type Loss struct {
	Cuts   int64
	Bytes  int64 // written but not synced, and lost
	Writes int64 // lost completely
	Torn   int64 // lost in part
	Names  int64 // names created, renamed or removed without a sync of their directory, and undone
}

// Effect returns the number of calls that the faults affected. 0 means that they had no effect.
func (c Counters) Effect() int64 {
	return c.Delayed + c.Stalled + c.Lied + c.ReadErrors + c.WriteErrors + c.FsyncErrors + c.NoSpace + c.Lost.Effect()
}

// Effect returns the number of lost changes.
func (l Loss) Effect() int64 { return l.Writes + l.Torn + l.Names }

// Minus returns the increase since before.
func (c Counters) Minus(before Counters) Counters { return c.plus(before, -1) }

func (c Counters) plus(o Counters, sign int64) Counters {
	add := func(to *int64, n int64) { *to += sign * n }
	add(&c.Fsyncs, o.Fsyncs)
	add(&c.Delayed, o.Delayed)
	add(&c.Stalled, o.Stalled)
	add(&c.Lied, o.Lied)
	add(&c.ReadErrors, o.ReadErrors)
	add(&c.WriteErrors, o.WriteErrors)
	add(&c.FsyncErrors, o.FsyncErrors)
	add(&c.NoSpace, o.NoSpace)
	add(&c.Forgotten, o.Forgotten)
	add(&c.Lost.Cuts, o.Lost.Cuts)
	add(&c.Lost.Bytes, o.Lost.Bytes)
	add(&c.Lost.Writes, o.Lost.Writes)
	add(&c.Lost.Torn, o.Lost.Torn)
	add(&c.Lost.Names, o.Lost.Names)
	return c
}

// Plan determines which unsynced changes survive a power cut. The chances apply to each file
// separately.
type Plan struct {
	KeepAll  float64 // chance that all changes survive
	KeepNone float64 // chance that none survives
	Subset   float64 // in the remaining cases, the chance that a random subset survives instead of a prefix
	// Torn is the chance that a surviving write is only partly written. It applies to the last
	// write of a surviving prefix, and to each write of a surviving subset.
	Torn float64
	// Names lets a prefix of the unsynced changes of names (create, rename, remove) survive too.
	Names bool

	// MidFsync, if not 0, delays the power cut so that it happens in the middle of one of the next
	// few fsyncs that have data to write. If that fsync does not come within MidFsync, the power is
	// cut anyway. This matters because a program that syncs often has almost no unsynced data at a
	// random moment. If MidFsync is 0, the power is cut at once.
	MidFsync time.Duration
}

// DropAll keeps exactly the synced data.
func DropAll() Plan { return Plan{KeepNone: 1} }

// Mixed keeps what a drive with a cache and a journaling file system might keep. It cuts the power
// in the middle of an fsync if there is one within a second.
func Mixed() Plan {
	return Plan{KeepAll: 0.1, KeepNone: 0.3, Subset: 0.5, Torn: 0.5, Names: true, MidFsync: time.Second}
}
