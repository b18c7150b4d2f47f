package controller

import (
	"io"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// noteParts tells the node when the parts have changed since the view that had these.
func (f *fsm) noteParts(before []*store.SplitSnapshot) {
	after := f.machine.View().SplitSnapshots()
	same := len(before) == len(after) && (len(after) == 0 || &before[0] == &after[0])
	if !same && f.c.cfg.PartsChanged != nil {
		f.c.cfg.PartsChanged()
	}
}

// firstState is a part as the log of the new shard needs it; nil without a part.
func firstState(part *store.SplitSnapshot) *raftstore.FirstState {
	if part == nil {
		return nil
	}
	var members []wire.Member
	for _, id := range part.Members {
		members = append(members, wire.Member{ID: id})
	}
	machine := store.NewFromSplitSnapshot(part) // takes no copy of the rows
	return &raftstore.FirstState{
		Index: machine.View().Index(), Term: machine.View().Term(), Configuration: raft.Configuration{Servers: initialServers(members)},
		Open: func() (io.ReadCloser, int64, error) { return openView(machine.View()) },
	}
}

// openView gives a view as it is in a snapshot, and its size in bytes, without a copy of it: it is
// encoded twice.
func openView(view *store.View) (io.ReadCloser, int64, error) {
	var size countingWriter
	if err := view.WriteSnapshot(&size); err != nil {
		return nil, 0, err
	}
	state, writer := io.Pipe()
	go func() { _ = writer.CloseWithError(view.WriteSnapshot(writer)) }() // ends at the latest when state is closed
	return state, int64(size), nil
}

type countingWriter int64

func (c *countingWriter) Write(p []byte) (int, error) {
	*c += countingWriter(len(p))
	return len(p), nil
}

// startBehindFirstState stores the term of the first state as this replica's, if it has none yet:
// its log holds entries of that term, as far as others can tell.
func startBehindFirstState(votes *raftstore.Votes) error {
	key := []byte("CurrentTerm")
	if term, _ := votes.GetUint64(key); term > 0 { // the only error is that there is none
		return nil
	}
	return votes.SetUint64(key, 1)
}
