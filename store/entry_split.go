package store

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
)

// appendSplitCommand appends those fields of c.Split that the command's kind uses.
func appendSplitCommand(dst []byte, c *Command) []byte {
	s := c.Split
	if s == nil {
		s = &Split{State: SplitPlanned} // the state machine refuses it
	}
	switch c.Kind {
	case CommandPlanAutomaticSplit:
		dst = binary.AppendUvarint(dst, uint64(s.Epoch))
		fallthrough
	case CommandPlanSplit:
		dst = binary.AppendUvarint(dst, uint64(s.Parent))
		return appendBytes(dst, s.Buckets)
	case CommandAdvanceSplit:
		dst = binary.AppendUvarint(dst, uint64(s.NewShard))
		return append(dst, byte(s.State))
	case CommandSplit:
		dst = binary.AppendUvarint(dst, uint64(s.NewShard))
		dst = binary.AppendUvarint(dst, uint64(s.Epoch))
		return appendBytes(dst, s.Buckets)
	}
	return binary.AppendUvarint(dst, uint64(s.NewShard))
}

func decodeSplitCommand(c *cursor, cmd *Command) {
	s := new(Split)
	cmd.Split = s
	switch cmd.Kind {
	case CommandPlanAutomaticSplit:
		s.Epoch = Epoch(c.uvarint())
		fallthrough
	case CommandPlanSplit:
		s.Parent, s.Buckets = wire.Shard(c.uvarint32()), c.buckets()
	case CommandAdvanceSplit:
		s.NewShard, s.State = wire.Shard(c.uvarint32()), SplitState(c.byte())
		if c.err == nil && (s.State < SplitPlanned || s.State > SplitDone) {
			c.err = fmt.Errorf("unknown state %d of a split", s.State)
		}
	case CommandSplit:
		s.NewShard, s.Epoch, s.Buckets = wire.Shard(c.uvarint32()), Epoch(c.uvarint()), c.buckets()
	default:
		s.NewShard = wire.Shard(c.uvarint32())
	}
}
