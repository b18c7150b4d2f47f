package workload

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

func oneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

// ownerStyle holds the random settings that a sole writer chooses once, so that sole writers differ
// from each other.
type ownerStyle struct {
	keys       int    // number of keys that are active at a time
	lastBytes  []byte // possible last bytes of the keys, which select their slots
	valueBytes int    // size of the largest values
	expiresIn  int    // one write in expiresIn sets an expiry
	onceIn     int    // one write in onceIn has a write id or an idempotency key that the sole writer knows

	direct, noAutoBatch, noRetries, staleByDefault bool
	attemptTimeout                                 time.Duration
}

func drawStyle(random *rand.Rand) ownerStyle {
	s := ownerStyle{
		keys:           oneOf(random, 4, 6, 10, 16),
		valueBytes:     oneOf(random, 20, 20, 20, 300, 300, 5000, wire.MaxAutoBatchValueBytes+1, 70_000),
		expiresIn:      oneOf(random, 2, 2, 4, 10),
		onceIn:         oneOf(random, 1, 2, 3),
		direct:         random.IntN(4) == 0,
		noAutoBatch:    random.IntN(8) == 0,
		noRetries:      random.IntN(3) == 0,
		staleByDefault: random.IntN(4) == 0,
		attemptTimeout: oneOf(random, 150*time.Millisecond, 600*time.Millisecond, 2*time.Second),
	}
	// Use consecutive last bytes. Neighboring slots are in different shards, and a split separates
	// more of them.
	first := oneOf(random, 'a', '*', 253, random.IntN(256))
	for i := range oneOf(random, 4, 6, 12) {
		s.lastBytes = append(s.lastBytes, byte(first+i))
	}
	return s
}

func (s ownerStyle) configure(c *client.Config) {
	c.DirectRouting = s.direct
	c.DisableAutoBatch = s.noAutoBatch
	c.AttemptTimeout = s.attemptTimeout
	if s.noRetries { // writes then have no write id, so the servers alone must not repeat them
		c.Retry.MaxAttempts = 1
	}
	if s.staleByDefault {
		c.Consistency = wire.Stale
	}
}

func (o *owner) unique() uint64 {
	o.counter++
	return o.counter
}

// drawText returns a random string that may need escaping in paths, queries, JSON or event streams.
func (o *owner) drawText() string {
	return oneOf(o.random, "", "", "x", "a b+c", "%2F%",
		"?a=b&c#", "/../", "//", "\"\\", "\n\r", "\x00", "\xff\xff", "ü€\u2028", "/increment", `"complete"`)
}

// drawName generates a key. Many of these keys extend another key, or differ from one only in the
// last byte.
func (o *owner) drawName() string {
	name := fmt.Sprintf("%s%d/%s", o.prefix, o.unique(), o.drawText())
	switch draw := o.random.IntN(24); {
	case draw == 0:
		name += strings.Repeat("k", wire.MaxKeyBytes-1-len(name))
	case draw < 3:
		name += strings.Repeat("k", 64) // a shard remembers only this many bytes of a removed key
	case draw < 14 && len(o.active) > 0:
		name = o.drawPrefix()
	}
	return name + string([]byte{oneOf(o.random, o.style.lastBytes...)})
}

// drawPrefix returns a random active key, with or without its last byte.
func (o *owner) drawPrefix() string {
	name := oneOf(o.random, o.active...).name
	return name[:len(name)-o.random.IntN(2)]
}

// drawKeys returns up to n different active keys. Keys that are about to expire come last, because
// the result of writing them cannot be predicted.
func (o *owner) drawKeys(n int) []*ownedKey {
	var lasting, expiring []*ownedKey
	for _, i := range o.random.Perm(len(o.active)) {
		if k := o.active[i]; k.mayExpireBy(time.Now().Add(50 * time.Millisecond)) {
			expiring = append(expiring, k)
		} else {
			lasting = append(lasting, k)
		}
	}
	return slices.Concat(lasting, expiring)[:min(n, max(2, len(lasting)))]
}

func (o *owner) drawValue() []byte {
	switch draw := o.random.IntN(16); {
	case draw == 0:
		return []byte{}
	case draw == 1:
		return []byte(oneOf(o.random, "9223372036854775807", "-9223372036854775808", "9223372036854775808", "1.5", "0"))
	case draw == 2:
		text := fmt.Sprint("v", o.unique(), o.drawText())
		return []byte(strings.Repeat(text, 1+o.style.valueBytes/len(text)))
	case draw < 10:
		return strconv.AppendUint(nil, 1000*o.unique(), 10)
	}
	return fmt.Append(nil, "v", o.unique(), o.drawText())
}

// longestShortTTL is the upper limit for the times to live that are meant to end during a run.
const longestShortTTL = 2 * time.Second

func (o *owner) drawExpiry() (ttl uint64, deadline time.Time) {
	switch draw := o.random.IntN(12); {
	case draw == 0:
		return 0, pastDeadline()
	case draw < 4:
		return 0, distantDeadline().Add(time.Duration(o.unique()) * time.Millisecond)
	case draw < 8:
		return uint64(time.Hour.Milliseconds()) * (1 + o.random.Uint64N(2000)), time.Time{}
	}
	return 1 + o.random.Uint64N(uint64(longestShortTTL.Milliseconds())), time.Time{}
}

// drawOperation returns an operation without a condition, as in a transaction.
func (o *owner) drawOperation(k *ownedKey, mayRead bool) wire.BatchOperation {
	op := wire.BatchOperation{
		Key: []byte(k.name),
		Op:  oneOf(o.random, "put", "put", "put", "increment", "increment", "expiry", "delete"),
	}
	if _, refusal := k.expect(op, time.Now()); refusal != "" && o.random.IntN(3) > 0 {
		op.Op = "put"
	}
	if mayRead && o.random.IntN(4) == 0 {
		op.Op = "get"
	}
	switch op.Op {
	case "get", "delete":
		return op
	case "put":
		op.Value = o.drawValue()
	case "increment":
		op.By = oneOf[int64](o.random, 1, 1, 1, 1, 7, 7, -1, -1, -300, 0, math.MaxInt64, math.MinInt64)
		op.Min, op.Max = o.drawBounds(k, op.By)
	}
	if o.random.IntN(o.style.expiresIn) == 0 || (op.Op == "expiry" && o.random.IntN(2) == 0) {
		op.TTLMilliseconds, op.ExpiresAt = o.drawExpiry()
	}
	return op
}

// drawNear returns a number that is within 1 of the key's value plus by, because off-by-one errors
// in comparisons show there. The sum may overflow.
func (o *owner) drawNear(k *ownedKey, by int64) int64 {
	if n := k.now().number(); n != nil {
		by += n.Int64()
	}
	return by + o.random.Int64N(3) - 1
}

// drawBounds returns min and max for an increment. Each may be nil.
func (o *owner) drawBounds(k *ownedKey, by int64) (lowest, highest *int64) {
	a, b := o.drawNear(k, by), o.drawNear(k, by)
	switch o.random.IntN(6) {
	case 0:
		return &a, nil
	case 1:
		return nil, &b
	case 2:
		return new(min(a, b)), new(max(a, b))
	}
	return nil, nil
}

// drawCall returns an operation that may have a condition, and a write id or an idempotency key.
func (o *owner) drawCall(k *ownedKey, mayRead bool) wire.BatchOperation {
	op := o.drawOperation(k, mayRead)
	if op.Op == "get" {
		return op
	}
	switch o.random.IntN(8) {
	case 0:
		op.IfAbsent = op.Op == "put" || op.Op == "increment"
	case 1:
		op.IfPresent = true
	case 2, 3:
		op.IfRevision = new(o.drawRevision(k))
	}
	r := o.drawRetry()
	op.WriteID, op.IdempotencyKey = r.writeID, r.idempotencyKey
	return op
}

// drawRetry returns nothing, the id of a new writer, or a new idempotency key. All idempotency keys
// of one sole writer have the same prefix.
func (o *owner) drawRetry() retry {
	switch {
	case o.random.IntN(o.style.onceIn) > 0:
		return retry{}
	case o.random.IntN(2) == 0:
		return retry{writeID: client.NextWriteID(wire.WriteID{})}
	}
	suffix := oneOf(o.random, "", "", "a,b%", strings.Repeat("i", 200))
	return retry{idempotencyKey: fmt.Sprint(o.prefix, suffix, o.unique())}
}

// unusedRevision is a revision that no key has.
const unusedRevision = wire.MaxBaseRevision

// drawRevision returns the current revision of the key, the previous one, or unusedRevision.
func (o *owner) drawRevision(k *ownedKey) uint64 {
	present := k.now().revision
	return cmp.Or(oneOf(o.random, present, present, present, k.versions[max(0, k.current-1)].revision, 0),
		unusedRevision)
}

// drawComparison returns a random comparison on the key that evaluates to holds.
func (o *owner) drawComparison(k *ownedKey, holds bool) wire.Comparison {
	for {
		value := k.now().value
		c := oneOf(o.random, wire.Comparison{Absent: true}, wire.Comparison{Present: true}, wire.Comparison{
			Revision: o.drawRevision(k),
		},
			wire.Comparison{Greater: new(o.drawNear(k, 0))}, wire.Comparison{Less: new(o.drawNear(k, 0))},
			wire.Comparison{HasValue: true, Value: oneOf(o.random, value, value, value[:len(value)/2], nil)})
		if c.Key = []byte(k.name); k.holds(c) == holds {
			return c
		}
	}
}

// drawTransaction returns a random transaction on the keys. Its Then list writes at least one of
// them.
func (o *owner) drawTransaction(keys []*ownedKey) (t wire.TransactionRequest) {
	written := o.random.IntN(len(keys))
	// at most one is meant to fail, because an ignored comparison is only noticed if all others
	// hold
	failing := o.random.IntN(3 * len(keys))
	for i, k := range keys {
		if i == failing || o.random.IntN(2) == 0 {
			t.Compare = append(t.Compare, o.drawComparison(k, i != failing && o.random.IntN(20) > 0))
		}
		if i == written || o.random.IntN(5) > 0 {
			t.Then = append(t.Then, o.drawOperation(k, i != written))
		}
		if o.random.IntN(2) == 0 {
			t.Else = append(t.Else, o.drawOperation(k, true))
		}
	}
	return t
}
