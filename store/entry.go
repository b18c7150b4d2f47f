package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/kvorum/kvorum/client/wire"
)

// ErrEntry is wrapped by every error of DecodeEntry and Apply: the entry is damaged or was written
// by a newer program. The caller must stop serving, because no entry may be skipped.
var ErrEntry = errors.New("log entry cannot be decoded")

// An entry consists of: version (1 byte), time, term and elapsed time of the stopwatch, the
// expiry limit, number of commands, commands, CRC-32C of everything before (4 bytes,
// big-endian). Numbers are unsigned varints; strings have their length in front. The checksum is
// necessary because neither raft nor bbolt checks what it reads from the disk.
const (
	entryVersion   = 8
	checksumBytes  = 4
	minCommandSize = 1 // the shortest command consists only of its kind
)

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// AppendEntry appends the encoding of e to dst. For each command it encodes only the fields that
// the command's kind uses.
func AppendEntry(dst []byte, e Entry) []byte {
	start := len(dst)
	dst = append(dst, entryVersion)
	dst = binary.AppendUvarint(dst, e.Time)
	dst = binary.AppendUvarint(dst, e.Stopwatch.Term)
	dst = binary.AppendUvarint(dst, e.Stopwatch.Elapsed)
	dst = binary.AppendUvarint(dst, e.ExpiryLimit)
	dst = binary.AppendUvarint(dst, uint64(len(e.Commands)))
	for i := range e.Commands {
		dst = appendCommand(dst, &e.Commands[i])
	}
	return binary.BigEndian.AppendUint32(dst, checksum(dst[start:]))
}

func appendCommand(dst []byte, c *Command) []byte {
	dst = append(dst, byte(c.Kind))
	switch c.Kind {
	case CommandInit:
		dst = appendIdentity(dst, c.Identity)
	case CommandTermStart:
		dst = appendBytes(dst, c.Node)
	case CommandPut, CommandDelete, CommandIncrement, CommandSetExpiry:
		dst = appendWrite(dst, c)
	case CommandRestore:
		dst = appendRestore(dst, c)
	case CommandDeletePrefix:
		dst = appendPrefixDeletion(dst, c.Deletion)
	case CommandGet:
		dst = appendBytes(dst, c.Key)
	case CommandTransact, CommandPrepare, CommandDecide, CommandFinish, CommandForget, CommandCommit:
		dst = appendBytes(appendBytes(appendRetryFields(dst, c), c.Key), c.Value)
		dst = appendTransaction(dst, c.Kind, c.Transaction)
	case CommandRegisterShard, CommandRegisterReadReplicas:
		dst = binary.AppendUvarint(dst, uint64(c.Shard))
		dst = appendMembers(dst, c.Members)
	case CommandPrepareRestore:
		dst = binary.AppendUvarint(dst, uint64(c.BaseRevision))
	case CommandRegisterNode, CommandCancelDrain:
		dst = appendNode(dst, c.ClusterNode)
	case CommandDrainNode, CommandRemoveNode:
		dst = appendStrings(appendNode(dst, c.ClusterNode), c.Staying)
	case CommandCreateToken, CommandRevokeToken:
		dst = appendToken(dst, c.Token)
	case CommandChangeSettings, CommandInitSettings:
		dst = appendSettings(dst, c.Settings)
	case CommandPlanSplit, CommandPlanAutomaticSplit, CommandAdvanceSplit, CommandSplit, CommandReleaseSplit:
		dst = appendSplitCommand(dst, c)
	}
	return dst
}

// appendWrite appends the fields of a write that a client sent for one key.
func appendWrite(dst []byte, c *Command) []byte {
	flags := byte(c.Condition) | c.flags()
	dst = append(dst, flags)
	if c.Condition == IfRevision {
		dst = binary.AppendUvarint(dst, uint64(c.Revision))
	}
	if flags&flagExpires != 0 {
		dst = binary.AppendUvarint(dst, c.TTL)
	}
	if flags&flagDeadline != 0 {
		dst = binary.AppendUvarint(dst, c.Deadline)
	}
	if flags&flagBounded != 0 {
		dst = appendBounds(dst, c.Bounds)
	}
	dst = appendRetryFields(dst, c)
	dst = appendBytes(dst, c.Key)
	switch c.Kind {
	case CommandPut:
		dst = appendBytes(dst, c.Value)
	case CommandIncrement:
		dst = binary.AppendUvarint(dst, zigzag(c.Step))
	}
	return dst
}

// appendRetryFields appends the fields with which a repetition is recognized. Each field after the
// number of the write id is present only if it is used.
func appendRetryFields(dst []byte, c *Command) []byte {
	dst = binary.AppendUvarint(dst, c.WriteID.Number)
	if c.hasWriteID() {
		dst = binary.AppendUvarint(dst, c.WriteID.Writer)
		dst = binary.AppendUvarint(dst, uint64(c.WriteID.Nonce))
		dst = binary.AppendUvarint(dst, c.After)
	} else {
		dst = appendBytes(dst, c.IdempotencyKey)
	}
	if c.IsRepeatable() {
		dst = binary.AppendUvarint(dst, uint64(c.Account))
	}
	return dst
}

func decodeRetryFields(c *cursor, cmd *Command) {
	if cmd.WriteID.Number = c.uvarint(); cmd.hasWriteID() {
		cmd.WriteID.Writer, cmd.WriteID.Nonce, cmd.After = c.uvarint(), c.uvarint32(), c.uvarint()
	} else {
		cmd.IdempotencyKey = c.string()
	}
	if cmd.IsRepeatable() {
		cmd.Account = Account(c.uvarint32())
	}
}

func appendBounds(dst []byte, b *Bounds) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, zigzag(b.Min)), zigzag(b.Max))
}

// Flags of a write. The lowest two bits of the same byte are the condition.
const (
	flagExpires  = 1 << 2
	flagDeadline = 1 << 3
	flagBounded  = 1 << 4
)

func (c *Command) flags() (flags byte) {
	if c.TTL > 0 && c.Kind != CommandDelete {
		flags |= flagExpires
	}
	if c.Deadline > 0 && c.Kind != CommandDelete {
		flags |= flagDeadline
	}
	if c.Bounds != nil && c.Kind == CommandIncrement {
		flags |= flagBounded
	}
	return flags
}

// appendRestore appends the fields of a CommandRestore to dst.
func appendRestore(dst []byte, c *Command) []byte {
	dst = binary.AppendUvarint(dst, uint64(c.Revision))
	dst = binary.AppendUvarint(dst, uint64(c.BaseRevision))
	dst = binary.AppendUvarint(dst, c.TTL)
	dst = binary.AppendUvarint(dst, c.Deadline)
	return appendBytes(appendBytes(dst, c.Key), c.Value)
}

func appendIdentity(dst []byte, id *Identity) []byte {
	if id == nil {
		id = &Identity{} // invalid: the state machine answers IdentityMismatch
	}
	dst = appendBytes(dst, id.Cluster)
	dst = binary.AppendUvarint(dst, uint64(id.Shard))
	dst = binary.AppendUvarint(dst, uint64(id.ShardCount))
	dst = append(dst, byte(id.SlotFunction))
	return binary.AppendUvarint(binary.AppendUvarint(dst, id.WriterBytes), id.IdempotencyBytes)
}

func appendMembers(dst []byte, members []Member) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(members)))
	for _, m := range members {
		dst = appendBytes(dst, m.ID)
		dst = appendBytes(dst, m.PeerAddress)
		dst = appendBytes(dst, m.APIAddress)
	}
	return dst
}

// EncodedSize is an upper limit of the size of c in an entry, in bytes. The entry itself adds at
// most 55 bytes.
func (c *Command) EncodedSize() int {
	const number = binary.MaxVarintLen64
	n := 2 + 11*number + len(c.IdempotencyKey) + len(c.Key) + len(c.Value) + len(c.Node)
	if c.Bounds != nil {
		n += 2 * number
	}
	if c.Identity != nil {
		n += 1 + 5*number + len(c.Identity.Cluster)
	}
	if c.Split != nil {
		n += len(c.Split.Buckets)
	}
	if d := c.Deletion; d != nil {
		n += 3*number + len(d.Prefix) + len(d.Above) + len(d.Buckets)
	}
	if c.Transaction != nil {
		n += c.Transaction.size()
	}
	if o := c.ClusterNode; o != nil {
		n += 5*number + len(o.Name) + len(o.Disk) + len(o.PeerAddress) + len(o.APIAddress) + len(o.Zone)
	}
	for _, name := range c.Staying {
		n += number + len(name)
	}
	if c.Token != nil {
		n += c.Token.size()
	}
	if c.Settings != nil {
		n += len(appendSettings(nil, c.Settings))
	}
	for _, m := range c.Members {
		n += 3*number + len(m.ID) + len(m.PeerAddress) + len(m.APIAddress)
	}
	return n
}

// DecodeEntry decodes an entry from AppendEntry. Keys and values of the result refer to b. It
// allocates at most a fixed multiple of len(b), also for damaged input. Errors wrap ErrEntry.
func DecodeEntry(b []byte) (Entry, error) { return decodeEntry(b, nil) }

// CheckEntry returns an error if DecodeEntry would. To avoid allocations, pass the slice that it
// returns as scratch in the next call.
func CheckEntry(b []byte, scratch []Command) ([]Command, error) {
	e, err := decodeEntry(b, scratch[:0])
	return e.Commands, err
}

// Check returns an error if an entry containing this command could not be decoded, which would stop
// all replicas. To save time it skips single-key writes and transactions, whose request parsers
// produce only valid commands.
func (c *Command) Check() error {
	if c.Kind.writesKey() || c.Kind.isTransaction() {
		return nil
	}
	_, err := DecodeEntry(AppendEntry(nil, Entry{Commands: []Command{*c}}))
	return err
}

// decodeEntry is like DecodeEntry, but appends the commands to scratch.
func decodeEntry(b []byte, scratch []Command) (Entry, error) {
	if len(b) < 1+checksumBytes {
		return Entry{}, fmt.Errorf("%w: it has only %d bytes", ErrEntry, len(b))
	}
	body, sum := b[:len(b)-checksumBytes], binary.BigEndian.Uint32(b[len(b)-checksumBytes:])
	if checksum(body) != sum {
		return Entry{}, fmt.Errorf("%w: checksum of %d bytes does not match", ErrEntry, len(b))
	}
	return decodeBody(body, scratch)
}

func decodeBody(body []byte, scratch []Command) (Entry, error) {
	c := cursor{b: body}
	version := c.byte()
	if version != entryVersion {
		return Entry{}, fmt.Errorf("%w: version %d is unknown, this program reads %d", ErrEntry, version, entryVersion)
	}
	e := Entry{Time: c.uvarint(), Stopwatch: Reading{Term: c.uvarint(), Elapsed: c.uvarint()}, Commands: scratch}
	e.ExpiryLimit = c.uvarint()
	n := c.count(minCommandSize)
	if e.Commands == nil && n > 0 {
		e.Commands = make([]Command, 0, n)
	}
	for i := range n {
		e.Commands = append(e.Commands, Command{})
		decodeCommand(&c, &e.Commands[len(e.Commands)-1])
		if c.err != nil {
			return Entry{}, fmt.Errorf("%w: command %d of %d: %w", ErrEntry, i+1, n, c.err)
		}
	}
	if c.err == nil && len(c.b) > 0 {
		c.err = fmt.Errorf("%d bytes too many", len(c.b))
	}
	if c.err != nil {
		return Entry{}, fmt.Errorf("%w: %w", ErrEntry, c.err)
	}
	return e, nil
}

func decodeCommand(c *cursor, cmd *Command) {
	cmd.Kind = CommandKind(c.byte())
	switch cmd.Kind {
	case CommandInit:
		cmd.Identity = decodeIdentity(c)
	case CommandTermStart:
		cmd.Node = c.string()
	case CommandTick:
	case CommandPut, CommandDelete, CommandIncrement, CommandSetExpiry:
		decodeWrite(c, cmd)
	case CommandDeletePrefix:
		cmd.Deletion = decodePrefixDeletion(c)
	case CommandGet:
		cmd.Key = c.bytes()
	case CommandTransact, CommandPrepare, CommandDecide, CommandFinish, CommandForget, CommandCommit:
		decodeRetryFields(c, cmd)
		cmd.Key, cmd.Value = c.bytes(), c.bytes()
		cmd.Transaction = decodeTransaction(c, cmd.Kind)
	case CommandRestore:
		decodeRestore(c, cmd)
	case CommandRegisterShard, CommandRegisterReadReplicas:
		cmd.Shard = wire.Shard(c.uvarint32())
		cmd.Members = decodeMembers(c)
	case CommandPrepareRestore:
		cmd.BaseRevision = Revision(c.uvarint())
	case CommandPlanSplit, CommandPlanAutomaticSplit, CommandAdvanceSplit, CommandSplit, CommandReleaseSplit:
		decodeSplitCommand(c, cmd)
	case CommandRegisterNode, CommandCancelDrain:
		cmd.ClusterNode = new(decodeNode(c))
	case CommandDrainNode, CommandRemoveNode:
		cmd.ClusterNode, cmd.Staying = new(decodeNode(c)), decodeStrings(c)
	case CommandCreateToken, CommandRevokeToken:
		token := decodeToken(c)
		cmd.Token = &token
	case CommandChangeSettings, CommandInitSettings:
		cmd.Settings = decodeSettings(c)
	default:
		if c.err == nil {
			c.err = fmt.Errorf("unknown command %d", cmd.Kind)
		}
	}
}

func decodeRestore(c *cursor, cmd *Command) {
	cmd.Revision, cmd.BaseRevision, cmd.TTL = Revision(c.uvarint()), Revision(c.uvarint()), c.uvarint()
	cmd.Deadline = c.uvarint()
	cmd.Key, cmd.Value = c.bytes(), c.bytes()
}

func decodeWrite(c *cursor, cmd *Command) {
	decodeFlags(c, cmd)
	decodeRetryFields(c, cmd)
	cmd.Key = c.bytes()
	switch cmd.Kind {
	case CommandPut:
		cmd.Value = c.bytes()
	case CommandIncrement:
		cmd.Step = unzigzag(c.uvarint())
	}
}

func decodeFlags(c *cursor, cmd *Command) {
	flags := c.byte()
	if flags >= flagBounded<<1 || (cmd.Kind != CommandIncrement && flags >= flagBounded) ||
		(cmd.Kind == CommandDelete && flags >= flagExpires) {
		c.err = fmt.Errorf("unknown condition or flag %d", flags)
		return
	}
	cmd.Condition = Condition(flags % flagExpires)
	if cmd.Condition == IfRevision {
		cmd.Revision = Revision(c.uvarint())
	}
	if flags&flagExpires != 0 {
		if cmd.TTL = c.uvarint(); cmd.TTL == 0 {
			c.fail()
		}
	}
	if flags&flagDeadline != 0 {
		if cmd.Deadline = c.uvarint(); cmd.Deadline == 0 {
			c.fail()
		}
	}
	if flags&flagBounded != 0 {
		cmd.Bounds = &Bounds{Min: unzigzag(c.uvarint()), Max: unzigzag(c.uvarint())}
	}
}

func decodeIdentity(c *cursor) *Identity {
	return &Identity{
		Cluster: c.string(), Shard: wire.Shard(c.uvarint32()), ShardCount: c.uvarint32(),
		SlotFunction: SlotFunction(c.byte()), WriterBytes: c.uvarint(), IdempotencyBytes: c.uvarint(),
	}
}

func decodeMembers(c *cursor) []Member {
	n := c.count(3)
	if n == 0 {
		return nil
	}
	members := make([]Member, n)
	for i := range members {
		members[i] = Member{ID: c.string(), PeerAddress: c.string(), APIAddress: c.string()}
	}
	return members
}
