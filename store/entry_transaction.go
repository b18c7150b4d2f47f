package store

import (
	"encoding/binary"
	"fmt"
)

// The encoding of a transaction: id, decision, and lists of comparisons, of the two kinds
// of operations, and of keys, each with its length in front. An operation is encoded like a command
// of an entry. In CommandCommit the deadline, the bytes read elsewhere and the first deadline
// elsewhere follow the decision. In CommandCommit and CommandDecide the known results come next.

func appendTransaction(dst []byte, kind CommandKind, t *Transaction) []byte {
	if t == nil {
		t = new(Transaction) // the state machine refuses it
	}
	dst = append(dst, t.ID[:]...)
	dst = append(dst, byte(t.Decision))
	if kind == CommandCommit {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, t.Deadline), uint64(t.ReadElsewhere))
		dst = binary.AppendUvarint(dst, t.FirstDeadlineElsewhere)
	}
	if kind == CommandCommit || kind == CommandDecide {
		dst = appendBytes(dst, appendKeptResults(nil, t.KnownThen))
		dst = appendBytes(dst, appendKeptResults(nil, t.KnownElse))
	}
	dst = binary.AppendUvarint(dst, uint64(len(t.Compare)))
	for i := range t.Compare {
		c := &t.Compare[i]
		dst = appendBytes(append(dst, byte(c.Kind)), c.Key)
		switch c.Kind {
		case HasValue:
			dst = appendBytes(dst, c.Value)
		case AtRevision:
			dst = binary.AppendUvarint(dst, uint64(c.Revision))
		case IsGreater, IsLess:
			dst = binary.AppendUvarint(dst, zigzag(c.Number))
		}
	}
	for _, list := range [][]Command{t.Then, t.Else} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for i := range list {
			dst = appendCommand(dst, &list[i])
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(t.Keys)))
	for _, key := range t.Keys {
		dst = appendBytes(dst, key)
	}
	return dst
}

func decodeTransaction(c *cursor, kind CommandKind) *Transaction {
	t := new(Transaction)
	copy(t.ID[:], c.take(uint64(len(t.ID))))
	if t.Decision = Decision(c.byte()); t.Decision > Abort {
		c.fail()
	}
	if kind == CommandCommit {
		t.Deadline, t.ReadElsewhere = c.uvarint(), c.uvarint32()
		t.FirstDeadlineElsewhere = c.uvarint()
	}
	if kind == CommandCommit || kind == CommandDecide {
		t.KnownThen, t.KnownElse = decodeKnownResults(c), decodeKnownResults(c)
	}
	for range c.count(2) {
		t.Compare = append(t.Compare, decodeComparison(c))
	}
	for _, list := range []*[]Command{&t.Then, &t.Else} {
		for range c.count(2) {
			*list = append(*list, decodeOperation(c))
		}
	}
	for range c.count(1) {
		t.Keys = append(t.Keys, c.bytes())
	}
	return t
}

func decodeKnownResults(c *cursor) []KeptResult {
	list := cursor{b: c.bytes()}
	results := decodeKeptResults(&list)
	if list.err != nil {
		c.fail()
	}
	return results
}

func decodeOperation(c *cursor) (cmd Command) {
	if len(c.b) > 0 && !CommandKind(c.b[0]).isOperation() {
		c.err = fmt.Errorf("command %d in a transaction", c.b[0])
		return cmd
	}
	decodeCommand(c, &cmd)
	return cmd
}

func decodeComparison(c *cursor) Comparison {
	o := Comparison{Kind: ComparisonKind(c.byte()), Key: c.bytes()}
	switch o.Kind {
	case IsAbsent, IsPresent:
	case HasValue:
		o.Value = c.bytes()
	case AtRevision:
		o.Revision = Revision(c.uvarint())
	case IsGreater, IsLess:
		o.Number = unzigzag(c.uvarint())
	default:
		c.fail()
	}
	return o
}

// size returns an upper bound for the encoded size of the transaction, in bytes.
func (t *Transaction) size() int {
	const number = binary.MaxVarintLen64
	n := len(t.ID) + 11*number + (len(t.KnownThen)+len(t.KnownElse))*maxKeptResultSize
	for i := range t.Compare {
		n += 1 + 3*number + len(t.Compare[i].Key) + len(t.Compare[i].Value)
	}
	t.commands(func(c *Command) { n += c.EncodedSize() })
	for _, key := range t.Keys {
		n += number + len(key)
	}
	return n
}

// isOperation reports whether the command can be part of a transaction.
func (k CommandKind) isOperation() bool {
	switch k {
	case CommandGet, CommandPut, CommandDelete, CommandIncrement, CommandSetExpiry:
		return true
	}
	return false
}

// EndsTransaction reports whether the command is a step that completes a transaction: decide,
// finish, forget or commit. Other requests may be waiting for that transaction's locks.
func (k CommandKind) EndsTransaction() bool { return k >= CommandDecide && k <= CommandCommit }

func (k CommandKind) isTransaction() bool { return k >= CommandTransact && k <= CommandCommit }
