package store

import "fmt"

// size is the size of everything read so far, in bytes.
func (b *builder) size() uint64 {
	return b.before + b.state.dataBytes + b.state.idempotencyRows*IdempotencyRowBytes
}

// part reads the next part. It must be one that CommandSplit can have made of this state.
func (b *builder) part() error {
	c, err := b.frames.frame(framePart)
	if err != nil {
		return err
	}
	index, term := c.uvarint(), c.uvarint()
	if err := c.finish("part"); err != nil {
		return err
	}
	first := &builder{frames: b.frames, state: new(state), progress: b.progress, before: b.size(), dropRows: b.dropRows}
	if err := first.readHeader(); err != nil {
		return err
	}
	if !b.fits(first) {
		return fmt.Errorf("%w: a part does not belong to this shard", ErrSnapshot)
	}
	if err := first.readState(); err != nil {
		return err
	}
	p := newPart(index, term, first.state)
	if p.Slots != b.state.handedTo(p.NewShard) || uint64(p.Slots.Len()) != first.header.slots {
		return fmt.Errorf("%w: the part of shard %d has the wrong slots", ErrSnapshot, p.NewShard)
	}
	b.before += p.Bytes()
	b.total = b.total.plus(p.digest())
	b.state.parts = append(b.state.parts, p)
	return nil
}

// fits checks the header of a part.
func (b *builder) fits(part *builder) bool {
	st := part.state
	if st.identity == nil || part.header.parts > 0 || part.header.slots == 0 {
		return false
	}
	identity := *b.state.identity
	identity.Shard = st.identity.Shard
	if n := len(b.state.parts); n > 0 && identity.Shard <= b.state.parts[n-1].NewShard {
		return false
	}
	return *st.identity == identity && uint32(identity.Shard) >= identity.ShardCount && st.position == position{index: 1, term: 1, time: st.time}
}
