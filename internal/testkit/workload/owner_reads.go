package workload

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
)

func (o *owner) readOne() {
	o.read(oneOf(o.random, oneOf(o.random, o.active, o.keysWith(o.prefix))...))
}

func (o *owner) read(k *ownedKey) {
	o.execute(ReadResult, oneOf[sender](o.random, sendAsCalls, sendAsCalls, sendAsBatch), wire.BatchOperation{
		Op:  "get",
		Key: []byte(k.name),
	})
}

// oldest returns the index of the oldest version of the key that a read with consistency c may
// show.
func (o *owner) oldest(k *ownedKey, c wire.Consistency) int {
	if c == wire.Linearizable {
		return k.current
	}
	return 0
}

// readWeakly writes a key, and at once reads it with stale or bounded consistency, when followers
// may not have applied the write yet.
func (o *owner) readWeakly() {
	k := o.drawKeys(1)[0]
	o.execute(WriteResult, oneOf[sender](o.random, sendAsCalls, sendAsBatch), o.drawCall(k, false))
	o.readStaleOrBounded(k)
}

func (o *owner) readStaleOrBounded(k *ownedKey) {
	c := oneOf(o.random, wire.Stale, wire.Bounded)
	if o.random.IntN(2) == 0 {
		o.check(o.checkListing(client.ListOptions{Prefix: k.name, Consistency: c, MaxStale: MaxStale}))
	} else if r := get(o.own, k.name, client.MaxStale(MaxStale), client.Consistency(c)); r.isAnswer() {
		o.report(k.shows(WeakRead, r.found(), o.oldest(k, c), true))
	}
}

// readBounded writes a key, and then reads it at another node with the largest staleness bound that
// still must show the write. A slow reply suggests that the replica is behind, so more reads are
// sent while the first one waits.
func (o *owner) readBounded() {
	const most, interval = 5, 25 * time.Millisecond
	k := o.drawKeys(1)[0]
	o.execute(WriteResult, sendAsCalls, o.drawCall(k, false))
	written, from := time.Now(), k.current
	results, sent := make(chan result, most), 0
	for time.Sleep(interval); sent < most && len(results) == 0; sent++ {
		bound := max(time.Nanosecond, o.leastLife(time.Since(written)))
		go func() { results <- get(o.client, k.name, client.MaxStale(bound)) }()
		time.Sleep(interval)
	}
	for range sent {
		if r := <-results; r.isAnswer() {
			o.report(k.shows(BoundedRead, r.found(), from, false))
		}
	}
}

// list checks a listing with random options. Half of the time it writes first, to expose a replica
// that is behind.
func (o *owner) list() {
	if o.random.IntN(2) == 0 {
		o.writeOne()
	}
	o.check(o.checkListing(client.ListOptions{
		Prefix:      oneOf(o.random, o.prefix, o.prefix, o.drawPrefix()),
		Limit:       oneOf(o.random, 0, 0, 1, 3, 7),
		PageSize:    oneOf(o.random, 0, 0, 2, 3, 5),
		Consistency: oneOf(o.random, wire.Linearizable, wire.Linearizable, wire.Linearizable, wire.Stale),
	}))
}

// checkListing lists the keys and reports any difference from the model as a broken promise. It
// returns an error only if the request fails.
func (o *owner) checkListing(options client.ListOptions) error {
	items, err := listItems(o.own, options)
	if err != nil {
		return err
	}
	promise := ListingExact
	if options.Consistency != wire.Linearizable {
		promise = WeakRead
	}
	o.report(o.compareItems(promise, options, items))
	o.succeeded(Listed)
	return nil
}

// compareItems compares the keys that a listing with these options has returned with the model.
func (o *owner) compareItems(promise Promise, options client.ListOptions, items []client.Item) error {
	if options.Limit > 0 && len(items) > options.Limit {
		return promise.errorf("%d keys came for a limit of %d", len(items), options.Limit)
	}
	isCut := options.Limit > 0 && len(items) == options.Limit
	for _, k := range o.keysWith(options.Prefix) {
		var found *client.Item
		if len(items) > 0 && items[0].Key == k.name {
			found, items = &items[0], items[1:]
		} else if len(items) == 0 && isCut {
			break
		}
		if err := k.shows(promise, found, o.oldest(k, options.Consistency), true); err != nil {
			return err
		}
	}
	if len(items) > 0 {
		return promise.errorf("%.60q came twice or out of order, or is no key with the prefix %.60q",
			items[0].Key, options.Prefix)
	}
	return nil
}

// backUp takes a backup and compares it with the model. It does so only in one call of three,
// because a backup contains the keys of all clients.
func (o *owner) backUp() {
	if o.random.IntN(3) > 0 {
		return
	}
	if _, items, ok := o.takeBackup(o.prefix); ok {
		o.report(o.compareItems(BackupContents, client.ListOptions{
			Prefix:      o.prefix,
			Consistency: wire.Linearizable,
		}, items))
	}
}

// takeBackup takes a backup and returns its keys with the prefix, in order. ok reports whether the
// backup is complete and covers all shards.
func (p *application) takeBackup(prefix string) (header archive.Header, items []client.Item, ok bool) {
	err := oneOf(p.random, p.client.Backup, p.client.Backup,
		p.client.PartialBackup)(context.Background(), func(in io.Reader) error {
		r, err := archive.NewReader(in)
		if err != nil {
			return err
		}
		for header = r.Header; ; {
			e, err := r.Next()
			if err != nil {
				return err
			}
			if e.Revision > header.HighestRevision {
				p.Broken(BackupContents.errorf("%.60q has revision %d, above the highest of the backup, %d",
					e.Key, e.Revision, header.HighestRevision))
			}
			if strings.HasPrefix(string(e.Key), prefix) {
				items = append(items, itemOf(e))
			}
		}
	})
	if p.check(err); errors.Is(err, archive.ErrDamaged) {
		p.Broken(BackupContents.errorf("%v", err))
	}
	slices.SortFunc(items, func(a, b client.Item) int { return strings.Compare(a.Key, b.Key) })
	//nolint:errorlint // only a bare io.EOF means that the backup is complete
	return header, items, err == io.EOF && header.Format != "" && !header.Loss.IsPartial()
}

func itemOf(e wire.Entry) client.Item {
	return client.Item{
		Key:       string(e.Key),
		Value:     slices.Clone(e.Value),
		Revision:  e.Revision,
		ExpiresIn: time.Duration(e.TTL) * time.Millisecond,
		ExpiresAt: e.ExpiresAt,
		IsPrefix:  e.Kind == wire.CommonPrefix,
	}
}
