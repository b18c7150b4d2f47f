package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// rangeLister is the sole writer of the keys with a prefix, and lists them with all options. Keys,
// bounds and delimiters are made of only a few different bytes, so that they often coincide.
type rangeLister struct {
	*application
	prefix  string
	present map[string]client.Item
}

// listRanges alternately writes and lists keys. After a failed write it no longer knows which keys
// exist, so it switches to a new prefix.
func (p *application) listRanges() {
	for round := 0; p.next(); round++ {
		l := rangeLister{p, fmt.Sprintf("%sranges%d-%d/", applicationPrefix, p.number, round), map[string]client.Item{}}
		for l.write() && p.next() {
			l.count(l.drawRange())
			l.list(l.drawOptions())
			l.listByHTTP(l.drawOptions())
		}
	}
}

func (l *rangeLister) drawKey(longest int) string {
	key := l.prefix
	for range l.random.IntN(longest + 1) {
		key += oneOf(l.random, "a", "b", "/", "\x00", "\xff")
	}
	return key
}

// write stores or deletes some keys. It reports false if one of the writes has failed.
func (l *rangeLister) write() bool {
	for range max(1, 12-len(l.present)) {
		item := client.Item{Key: l.drawKey(4), Value: fmt.Append(nil, l.random.Uint32())}
		var written client.Written
		var err error
		if _, has := l.present[item.Key]; has && l.random.IntN(2) == 0 {
			_, err = l.client.Delete(context.Background(), item.Key)
			delete(l.present, item.Key)
		} else {
			written, err = l.client.Put(context.Background(), item.Key, item.Value)
			item.Revision = written.Revision
			l.present[item.Key] = item
		}
		if l.check(err); err != nil {
			return false
		}
	}
	return true
}

// drawRange generates a random range. Its bounds may lie outside the prefix, among the keys of
// other clients.
func (l *rangeLister) drawRange() client.ListOptions {
	a, b := l.drawKey(2), l.drawKey(2)
	return client.ListOptions{
		Prefix: oneOf(l.random, l.prefix, l.drawKey(1)), Snapshot: l.random.IntN(4) == 0,
		Start: oneOf(l.random, "", "\x00", min(a, b)), End: oneOf(l.random, "", "\xff", max(a, b)),
	}
}

func (l *rangeLister) drawOptions() client.ListOptions {
	r := l.drawRange()
	return client.ListOptions{
		Prefix:    r.Prefix,
		Start:     r.Start,
		End:       r.End,
		Snapshot:  r.Snapshot,
		Reverse:   l.random.IntN(2) == 0,
		KeysOnly:  l.random.IntN(3) == 0,
		Delimiter: oneOf(l.random, "", "", "/", "a", "\xff", "b/"),
		Limit:     oneOf(l.random, 0, 0, 1, 7),
		PageSize:  oneOf(l.random, 2, 5, 100),
	}
}

func lineOf(item client.Item) string {
	return fmt.Sprintf("{%q %q %d prefix:%t}", item.Key, item.Value, item.Revision, item.IsPrefix)
}

// expect is the model of a listing. It follows docs/http-api.md.
func (l *rangeLister) expect(o client.ListOptions) (lines []string) {
	for _, key := range slices.Sorted(maps.Keys(l.present)) {
		rest, has := strings.CutPrefix(key, o.Prefix)
		if !has || key < o.Start || (o.End != "" && key >= o.End) {
			continue
		}
		item := l.present[key]
		if name, _, has := strings.Cut(rest, o.Delimiter); has && o.Delimiter != "" {
			item = client.Item{Key: o.Prefix + name + o.Delimiter, IsPrefix: true}
		} else if o.KeysOnly {
			item.Value = nil
		}
		lines = append(lines, lineOf(item))
	}
	if lines = slices.Compact(lines); o.Reverse {
		slices.Reverse(lines)
	}
	if o.Limit > 0 {
		return lines[:min(o.Limit, len(lines))]
	}
	return lines
}

func (l *rangeLister) compareListing(o client.ListOptions, items []client.Item) {
	var got []string
	for _, item := range items {
		got = append(got, lineOf(item))
	}
	if want := l.expect(o); !slices.Equal(got, want) {
		l.Broken(ListingRange.errorf("%#v gave %s, want %s", o, got, want))
	}
	l.succeeded(RangeListed)
}

func (l *rangeLister) count(o client.ListOptions) {
	got, err := l.client.Count(context.Background(), o)
	if l.check(err); err == nil && got != len(l.expect(o)) {
		l.Broken(ListingRange.errorf("%#v counted %d keys, want %d", o, got, len(l.expect(o))))
	}
}

func (l *rangeLister) list(o client.ListOptions) {
	items, err := listItems(l.client, o)
	if l.check(err); err == nil {
		l.compareListing(o, items)
	}
}

// listByHTTP reads each page of a listing from a random node, in the format that has one JSON
// document per page.
func (l *rangeLister) listByHTTP(o client.ListOptions) {
	query := url.Values{
		"prefix":    {o.Prefix},
		"start":     {o.Start},
		"end":       {o.End},
		"delimiter": {o.Delimiter},
		"limit":     {strconv.Itoa(o.PageSize)},
		"reverse":   {strconv.FormatBool(o.Reverse)},
		"keys_only": {strconv.FormatBool(o.KeysOnly)},
	}
	var items []client.Item
	for pages := 1; pages <= 4; pages++ {
		request := httpRequest{
			method: "GET",
			target: "/v1/kv?" + query.Encode(),
			header: []string{"Accept", "application/json"},
		}
		got := l.requestAt(oneOf(l.random, l.Endpoints...), l.Token, request)
		var page struct {
			Items []wire.Entry
			wire.End
		}
		err := json.Unmarshal([]byte(got.body), &page)
		if !got.isFinal() || page.Problem != nil {
			return
		}
		if err != nil || !page.Complete || page.Count != len(page.Items) {
			l.Broken(ListingRange.errorf("%s got %s", request, got))
			return
		}
		for _, e := range page.Items {
			items = append(items, itemOf(e))
		}
		if o.Limit = pages * o.PageSize; page.Cursor == "" {
			o.Limit = 0
			break
		}
		query.Set("cursor", page.Cursor)
	}
	l.compareListing(o, items)
}

func listItems(c *client.Client, o client.ListOptions) (items []client.Item, _ error) {
	for item, err := range c.List(context.Background(), o) {
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}
