package raftguard

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/store"
)

// maxTermStep is how far the term of a message may exceed the replica's own term before the message
// is refused. An election raises the term by only 1. Without this limit, a faulty member could
// exhaust all terms with a single message, and the shard could never elect a leader again.
const maxTermStep = 1 << 32

// messageCheck detects messages that no correct member would send. Some of them would make raft
// panic, and others would make it store entries that no replica can apply.
type messageCheck struct{ scratch []store.Command }

// check returns an error if a message is invalid. term is this replica's current term.
func (m *messageCheck) check(command any, term uint64) error {
	switch request := command.(type) {
	case *raft.AppendEntriesRequest:
		if err := checkTerm(request.Term, term); err != nil {
			return err
		}
		return m.checkEntries(request)
	case *raft.InstallSnapshotRequest:
		return errors.Join(checkTerm(request.Term, term), checkSnapshotRequest(request))
	case *raft.RequestVoteRequest:
		return checkTerm(request.Term, term)
	case *raft.RequestPreVoteRequest:
		return checkTerm(request.Term, term)
	}
	return nil
}

func checkTerm(theirs, own uint64) error {
	if theirs > own && theirs-own > maxTermStep {
		return fmt.Errorf("term %d is impossible: this replica is in term %d", theirs, own)
	}
	return nil
}

// limitTerm caps the term in a reply to a vote request, because raft adopts that term. The reply is
// capped rather than refused, so that members whose terms were driven far apart by a faulty member
// can converge again step by step.
func limitTerm(theirs, own uint64) uint64 {
	if checkTerm(theirs, own) != nil {
		return own + maxTermStep
	}
	return theirs
}

// maxIndex is higher than any real log index, but far from overflowing.
const maxIndex = 1 << 62

func checkSnapshotRequest(request *raft.InstallSnapshotRequest) error {
	switch {
	case request.SnapshotVersion != raft.SnapshotVersionMax: // older versions keep the members in another field
		return fmt.Errorf("the snapshot has the unsupported version %d", request.SnapshotVersion)
	case request.LastLogIndex > maxIndex || request.ConfigurationIndex > request.LastLogIndex:
		return fmt.Errorf("the snapshot has impossible indexes: last entry %d, configuration entry %d",
			request.LastLogIndex, request.ConfigurationIndex)
	}
	return checkConfiguration(request.Configuration)
}

func (m *messageCheck) checkEntries(request *raft.AppendEntriesRequest) error {
	term := request.PrevLogTerm
	for i, entry := range request.Entries {
		switch {
		case entry == nil:
			return fmt.Errorf("entry %d of the message is missing", i)
		case entry.Index != request.PrevLogEntry+uint64(i)+1:
			return fmt.Errorf("entry %d comes after %d", entry.Index, request.PrevLogEntry+uint64(i))
		case entry.Term < term:
			return fmt.Errorf("entry %d has term %d, and the one before it %d", entry.Index, entry.Term, term)
		}
		term = entry.Term
		if err := m.checkEntry(entry); err != nil {
			return fmt.Errorf("entry %d: %w", entry.Index, err)
		}
	}
	return nil
}

func (m *messageCheck) checkEntry(entry *raft.Log) (err error) {
	switch entry.Type {
	case raft.LogCommand:
		m.scratch, err = store.CheckEntry(entry.Data, m.scratch)
		return err
	case raft.LogConfiguration:
		return checkConfiguration(entry.Data)
	case raft.LogNoop, raft.LogBarrier:
		return nil
	}
	return fmt.Errorf("type %d is unknown", entry.Type)
}

// checkConfiguration returns an error if raft could not work with an encoded list of members.
func checkConfiguration(encoded []byte) (err error) {
	defer func() {
		if reason := recover(); reason != nil { // raft.DecodeConfiguration panics instead of returning an error
			err = fmt.Errorf("%v", reason)
		}
	}()
	lengths := valueScanner{maxBytes: int64(len(encoded))}
	if _, _, err := lengths.scan(encoded); err != nil {
		return err
	}
	voters, seen := 0, map[raft.ServerID]bool{}
	for _, member := range raft.DecodeConfiguration(encoded).Servers {
		if member.ID == "" || member.Address == "" || seen[member.ID] {
			return fmt.Errorf("member %q is there twice, or has no name or address", member.ID)
		}
		if !utf8.ValidString(string(member.ID)) || !utf8.ValidString(string(member.Address)) {
			return fmt.Errorf("member %q can't be stored in JSON, as snapshots need it", member.ID)
		}
		seen[member.ID] = true
		if member.Suffrage == raft.Voter {
			voters++
		}
	}
	if voters == 0 {
		return errors.New("a configuration without voters")
	}
	return nil
}

// refuseNonsense refuses messages that no correct member sends.
func (t *transport) refuseNonsense(rpc raft.RPC) bool {
	r := t.raft.Load()
	err := t.check.check(rpc.Command, r.CurrentTerm())
	if err == nil {
		return false
	}
	t.cfg.Logger.Error("refused a message that makes no sense: a member of the shard is faulty", "error", err)
	err = fmt.Errorf("the message makes no sense: %w", err)
	if _, isSnapshot := rpc.Command.(*raft.InstallSnapshotRequest); isSnapshot {
		answerUnread(rpc, nil, err)
	} else {
		rpc.Respond(nil, err)
	}
	return true
}
