package workload

import (
	"bytes"
	"fmt"
	"math/big"
	"net/http"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// pastDeadline and distantDeadline are so far from the current time that even a node with a wrong
// clock sees them as past and future.
func pastDeadline() time.Time    { return time.UnixMilli(1) }
func distantDeadline() time.Time { return time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC) }

// expiry says when a key expires. The zero value means never.
type expiry struct {
	ttl      time.Duration
	since    time.Time // when the write that set the ttl was called
	deadline time.Time
}

// version is one state of a key.
type version struct {
	kind     string // kind of the watch event that leads to this version
	value    []byte
	revision uint64 // 0: not known
	expiry
	earliest time.Time // nobody can see this version before this time
	certain  time.Time // after this time, no linearizable read may show an older version; zero if not known yet
	// hasEvent says that the version's watch event is known to exist from the time certain on. The
	// event may come later for a passed deadline, or for a transaction whose reply lacks the
	// revision.
	hasEvent bool
}

func (v version) isPresent() bool { return v.kind == wire.EventPut }

func (v version) String() string {
	if !v.isPresent() {
		return fmt.Sprintf("%s (revision %d)", v.kind, v.revision)
	}
	return describe(&client.Item{Value: v.value, Revision: v.revision, ExpiresIn: v.ttl, ExpiresAt: v.deadline})
}

func describe(item *client.Item) string {
	if item == nil {
		return "absent"
	}
	text := fmt.Sprintf("%.30q (%d bytes, revision %d", item.Value, len(item.Value), item.Revision)
	switch {
	case !item.ExpiresAt.IsZero():
		text += ", until " + item.ExpiresAt.Format(time.RFC3339Nano)
	case item.ExpiresIn > 0:
		text += ", for " + item.ExpiresIn.String()
	}
	return text + ")"
}

// hasContent reports whether item has the value and the revision of this version. item is nil for
// an absent key.
func (v version) hasContent(item *client.Item) bool {
	if item == nil || !v.isPresent() {
		return item == nil && !v.isPresent()
	}
	return bytes.Equal(item.Value, v.value) && item.Revision > 0 && (v.revision == 0 || v.revision == item.Revision)
}

// ownedKey is the exact model of a key that has a sole writer. It follows docs/http-api.md, and
// shares no code with the store.
type ownedKey struct {
	name       string
	clockError float64 // see Applications
	// versions lists the states of the key, beginning with "absent". If the key will expire and
	// nobody has seen that yet, the expired version follows versions[current].
	versions []version
	current  int
	// isUnknown is set once a write may or may not have changed the key. From then on the key is no
	// longer checked.
	isUnknown bool
}

func (k *ownedKey) now() version { return k.versions[k.current] }

func (k *ownedKey) clone() ownedKey {
	c := *k
	c.versions = slices.Clone(k.versions)
	return c
}

// mayExpireBy reports whether the key may have expired by time t, although nobody has seen the
// expiry yet.
func (k *ownedKey) mayExpireBy(t time.Time) bool {
	return k.current+1 < len(k.versions) && !t.Before(k.versions[k.current+1].earliest)
}

// certainAt returns the index of the oldest version that a linearizable read may show if the read
// begins at t.
func (k *ownedKey) certainAt(t time.Time) int {
	i := k.current
	for i > 0 && !k.versions[i].certain.Before(t) {
		i--
	}
	return i
}

// matching returns the indexes of the versions that match and can already be visible, beginning at
// index from.
func (k *ownedKey) matching(from int, matches func(version) bool) (found []int) {
	for i := from; i < len(k.versions); i++ {
		if v := k.versions[i]; !time.Now().Before(v.earliest) && matches(v) {
			found = append(found, i)
		}
	}
	return found
}

// saw records that a client has seen one of the given versions. If that can only be the pending
// expiry, the expiry becomes the current version.
func (k *ownedKey) saw(versions []int) {
	if len(versions) > 0 && versions[0] > k.current {
		k.current = versions[0]
		k.versions[k.current].certain = time.Now()
	}
}

// ttlSlack is the tolerance for a key's remaining time to live, which a replica can only estimate.
const ttlSlack = time.Second

// hasExpiry compares the expiry of an item, which may be nil, with that of a version.
func (k *ownedKey) hasExpiry(v version, item *client.Item) bool {
	switch {
	case item == nil:
		return true
	case !v.deadline.IsZero() || !item.ExpiresAt.IsZero():
		return v.deadline.Equal(item.ExpiresAt)
	case v.ttl == 0:
		return item.ExpiresIn == 0
	}
	passed := time.Duration(float64(time.Since(v.since)) * (1 + k.clockError))
	return item.ExpiresIn > max(0, v.ttl-passed-ttlSlack) && item.ExpiresIn <= v.ttl+ttlSlack
}

// shows checks the result of a read; item is nil for an absent key. The read may show any version
// from index from on. hasExpiry says whether this kind of read returns the key's expiry.
func (k *ownedKey) shows(promise Promise, item *client.Item, from int, hasExpiry bool) error {
	if k.isUnknown {
		return nil
	}
	found := k.matching(from, func(v version) bool { return v.hasContent(item) })
	switch {
	case len(found) == 0:
	case hasExpiry && !slices.ContainsFunc(found, func(i int) bool { return k.hasExpiry(k.versions[i], item) }):
		promise = ExpiryKept
	default:
		if k.saw(found); item != nil && from == k.current {
			k.versions[from].revision = item.Revision
		}
		return nil
	}
	return promise.errorf("%.60q was read as %s; since %s ago it is %s",
		k.name, describe(item), time.Since(k.now().earliest), k.now())
}

// expect predicts the result of the write o, which was called at the given time. It returns the new
// version, or the error code with which the write must be refused.
func (k *ownedKey) expect(o wire.BatchOperation, called time.Time) (next version, refusal wire.Code) {
	old := k.now()
	if (o.IfAbsent && old.isPresent()) || (o.IfPresent && !old.isPresent()) ||
		(o.IfRevision != nil && (!old.isPresent() || old.revision != *o.IfRevision)) {
		return next, wire.CodePreconditionFailed
	}
	next = version{
		kind:     wire.EventPut,
		value:    o.Value,
		earliest: called,
		expiry:   expiry{time.Duration(o.TTLMilliseconds) * time.Millisecond, called, o.ExpiresAt},
	}
	switch {
	case o.Op == "put":
	case o.Op == "increment" && !old.isPresent():
		next.value, refusal = sum(old.number(), o)
	case !old.isPresent():
		refusal = wire.CodeNotFound
	case o.Op == "increment":
		next.expiry = old.expiry
		next.value, refusal = sum(old.number(), o)
	case o.Op == "expiry":
		next.value = old.value
	default:
		next = version{kind: wire.EventDeleted, earliest: called}
	}
	return next, refusal
}

// number returns the value as an integer. It returns 0 for an absent key, and nil if the value is
// not a 64-bit integer.
func (v version) number() *big.Int {
	if !v.isPresent() {
		return new(big.Int)
	}
	if n, isNumber := new(big.Int).SetString(string(v.value), 10); isNumber && n.IsInt64() {
		return n
	}
	return nil
}

func sum(n *big.Int, o wire.BatchOperation) ([]byte, wire.Code) {
	if n == nil {
		return nil, wire.CodeNotANumber
	}
	if !n.Add(n, big.NewInt(o.By)).IsInt64() || (o.Min != nil && n.Int64() < *o.Min) ||
		(o.Max != nil && n.Int64() > *o.Max) {
		return nil, wire.CodeNumberRange
	}
	return []byte(n.String()), ""
}

// holds evaluates a comparison of a transaction.
func (k *ownedKey) holds(c wire.Comparison) bool {
	v := k.now()
	if c.Greater != nil || c.Less != nil {
		n := v.number()
		return n != nil && ((c.Greater != nil && n.Int64() > *c.Greater) || (c.Less != nil && n.Int64() < *c.Less))
	}
	if !v.isPresent() {
		return c.Absent
	}
	return c.Present || (c.HasValue && bytes.Equal(c.Value, v.value)) || (c.Revision != 0 && c.Revision == v.revision)
}

// add makes a version the current one.
func (k *ownedKey) add(v version) {
	v.certain = time.Now()
	k.current++
	k.versions = append(k.versions[:k.current], v)
	switch {
	case v.ttl > 0:
		k.versions = append(k.versions, version{
			kind:     wire.EventExpired,
			earliest: v.since.Add(leastLife(v.ttl, k.clockError)),
		})
	case v.deadline.Equal(pastDeadline()):
		k.add(version{kind: wire.EventExpired, earliest: v.earliest})
	}
}

// apply checks the result r of the operation o, which was called at the given time, and updates the
// model.
func (k *ownedKey) apply(promise Promise, o wire.BatchOperation, r result, called time.Time) error {
	switch {
	case k.isUnknown, !r.isAnswer() && (o.Op == "get" || r.outcome == wire.NotApplied):
		return nil
	case o.Op == "get":
		return k.shows(promise, r.found(), k.current, r.hasExpiry)
	case !r.isAnswer() || k.mayExpireBy(time.Now()):
		k.isUnknown = true
		return nil
	}
	next, refusal := k.expect(o, called)
	if why := k.contradiction(o, r, next, refusal); why != "" {
		return promise.errorf("%s got %s, but the key was %s: %s", describeOperation(o), r, k.now(), why)
	}
	if refusal == "" {
		next.revision, next.hasEvent = r.Revision, r.Revision > 0 || !r.mayLackRevision
		k.add(next)
	}
	return nil
}

// contradiction compares the result of a write with what expect predicted. It describes the
// difference, or returns "" if they agree.
func (k *ownedKey) contradiction(o wire.BatchOperation, r result, next version, refusal wire.Code) string {
	old := k.now()
	switch {
	case r.code != refusal:
		return fmt.Sprintf("want the error code %q", refusal)
	case refusal == wire.CodePreconditionFailed &&
		((r.Revision > 0) != old.isPresent() || (r.Revision > 0 && old.revision > 0 && r.Revision != old.revision)):
		return "the refusal must name the present revision"
	case refusal != "":
	case r.Revision == 0 && next.isPresent() && !r.mayLackRevision:
		return "the revision is missing"
	case r.Revision > 0 && slices.ContainsFunc(k.versions, func(v version) bool { return v.revision >= r.Revision }):
		return "the revision must grow"
	case o.Op == "put" && (r.status == http.StatusCreated) == old.isPresent():
		return "only a put of an absent key creates it"
	case o.Op == "increment" && !bytes.Equal(r.Value, next.value):
		return fmt.Sprintf("want the sum %s", next.value)
	case r.hasExpiry && !next.deadline.Equal(pastDeadline()) && !k.hasExpiry(next, &r.Item):
		return fmt.Sprintf("want the expiry of %s", next)
	}
	return ""
}
