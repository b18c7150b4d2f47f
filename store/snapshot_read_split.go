package store

import "fmt"

// size is the size of everything read so far, in bytes.
func (b *builder) size() uint64 {
	return b.before + b.state.dataBytes + b.state.writers.shares.total + b.state.idempotencyRows*IdempotencyRowBytes
}

// child reads the next split snapshot, and verifies that CommandSplit could have produced it from
// this shard.
func (b *builder) child() error {
	c, err := b.frames.frame(frameSplitSnapshot)
	if err != nil {
		return err
	}
	index, term := c.uvarint(), c.uvarint()
	if err := c.finish("split snapshot"); err != nil {
		return err
	}
	first := &builder{frames: b.frames, state: new(state), progress: b.progress, before: b.size(), dropRows: b.dropRows}
	if err := first.readHeader(); err != nil {
		return err
	}
	if !b.fits(first) {
		return fmt.Errorf("%w: a split snapshot does not belong to this shard", ErrSnapshot)
	}
	if err := first.readState(); err != nil {
		return err
	}
	p := newSplitSnapshot(index, term, first.state)
	if p.Buckets != b.state.ownership.HandedTo(p.NewShard) {
		return fmt.Errorf("%w: the split snapshot of shard %d has the wrong buckets", ErrSnapshot, p.NewShard)
	}
	b.before += p.Bytes()
	b.total = b.total.plus(p.digest())
	b.state.splitSnapshots = append(b.state.splitSnapshots, p)
	return nil
}

// fits reports whether the header of a split snapshot is consistent with the parent shard that b
// has read.
func (b *builder) fits(child *builder) bool {
	st := child.state
	if st.identity == nil || child.header.splitSnapshots > 0 || st.ownership.buckets == "" {
		return false
	}
	identity := *b.state.identity
	identity.Shard = st.identity.Shard
	if n := len(b.state.splitSnapshots); n > 0 && identity.Shard <= b.state.splitSnapshots[n-1].NewShard {
		return false
	}
	return *st.identity == identity && uint32(identity.Shard) >= identity.ShardCount &&
		st.position == position{index: 1, term: 1, time: st.time}
}
