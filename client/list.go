package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

var errCut = errors.New("the stream ended without its last line")

// ListOptions choose what List yields. The zero value is all keys, with their values.
type ListOptions struct {
	Prefix   string // only keys with this prefix; a token must be allowed to read the whole prefix
	Start    string // only keys >= Start, even with Reverse
	End      string // only keys < End, even with Reverse; "" means no upper bound
	Reverse  bool   // the greatest key first
	KeysOnly bool   // without values
	// Delimiter groups keys like directories. Keys that contain Delimiter after Prefix are cut off
	// after the first such delimiter. Each distinct result is yielded once, as an Item with
	// IsPrefix set.
	Delimiter string
	Limit     int // the maximum total number of items; 0 means no limit
	PageSize  int // items per request, at most wire.MaxListLimit; 0: 1000
	// Snapshot reads all shards at the same moment, in one request. List then buffers the whole
	// reply in memory, and yields either all items or an error. The error is ErrTooLarge if there
	// are more than wire.MaxListLimit items. Without Snapshot, different shards and pages are read
	// at different moments.
	Snapshot bool
	// Consistency is the consistency of the listing. "" means Config.Consistency, or
	// wire.Linearizable if Snapshot is set.
	Consistency wire.Consistency
	MaxStale    time.Duration // the maximum staleness; it implies wire.Bounded if Consistency is ""
}

// List yields keys and their values, in the byte order of the keys. It fetches one page after
// another, and resumes a page if its reply is interrupted. The iteration ends after an error, which
// is an *Error.
func (c *Client) List(ctx context.Context, o ListOptions) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		l := lister{c: c, options: o, yield: yield, left: o.Limit}
		run := l.run
		if o.Snapshot {
			run = l.runSnapshot
		}
		if err := run(ctx); err != nil {
			yield(Item{}, err)
		}
	}
}

// Count returns the number of keys that Prefix, Start and End select, without fetching the keys. It
// fails with ErrInvalidRequest if Limit, Reverse, KeysOnly or Delimiter is set.
func (c *Client) Count(ctx context.Context, o ListOptions) (int, error) {
	query := url.Values{"count": {"true"}}
	if o.Limit > 0 {
		query.Set("limit", strconv.Itoa(o.Limit))
	}
	r, refused := o.request(c, "count", query)
	if refused != nil {
		return 0, refused
	}
	var end wire.End
	r.consume = func(response *http.Response, silence *watchdog.Watchdog) (err error) {
		_, end, err = readPage(response.Body, silence)
		return err
	}
	if _, failure := c.do(ctx, r); failure != nil {
		return 0, failure
	}
	return end.Count, nil
}

// request builds a listing request from query and the options. The caller sets the limit in query.
func (o ListOptions) request(c *Client, operation string, query url.Values) (*request, *Error) {
	for name, text := range map[string]string{
		"prefix":    o.Prefix,
		"start":     o.Start,
		"end":       o.End,
		"delimiter": o.Delimiter,
	} {
		if text != "" {
			query.Set(name, text)
		}
	}
	for name, is := range map[string]bool{"reverse": o.Reverse, "keys_only": o.KeysOnly, "snapshot": o.Snapshot} {
		if is {
			query.Set(name, "true")
		}
	}
	reads := c.optionsOf(nil)
	if consistency := impliedConsistency(o.Consistency, o.MaxStale); consistency != "" || o.Snapshot {
		reads.consistency, reads.maxStale = cmp.Or(consistency, wire.Linearizable), o.MaxStale
	}
	if err := reads.readQuery(query); err != nil {
		return nil, refuse(operation, o.Prefix, wire.CodeInvalidRequest, err.Error())
	}
	return &request{
		operation: operation,
		key:       o.Prefix,
		method:    http.MethodGet,
		path:      "/v1/kv",
		query:     query.Encode(),
	}, nil
}

type lister struct {
	c        *Client
	options  ListOptions
	yield    func(Item, error) bool
	left     int                // the number of items still to yield, if there is a limit
	cursor   string             // the cursor of the page being read
	next     string             // the cursor of the next page
	last     string             // last key yielded
	progress *watchdog.Watchdog // enforces Config.Timeout across all attempts to read one page
	stopped  bool
}

func (l *lister) run(ctx context.Context) error {
	for {
		r, refused := l.page()
		if refused != nil {
			return refused
		}
		r.consume, r.callerPaced = l.consume, true
		if err := l.fetch(ctx, r); err != nil {
			return err
		}
		if l.stopped || l.next == "" {
			return nil
		}
		l.cursor, l.next = l.next, ""
	}
}

// runSnapshot reads a snapshot listing, which is a single page. A retry discards the items of the
// earlier attempt, because it reads the data at a different moment.
func (l *lister) runSnapshot(ctx context.Context) error {
	l.options.PageSize = wire.MaxListLimit
	r, refused := l.page()
	if refused != nil {
		return refused
	}
	var items []Item
	var end wire.End
	r.consume = func(response *http.Response, silence *watchdog.Watchdog) (err error) {
		items, end, err = readPage(response.Body, silence)
		return err
	}
	if _, failure := l.c.do(ctx, r); failure != nil {
		return failure
	}
	if end.Cursor != "" && len(items) != l.options.Limit {
		return refuse("list", l.options.Prefix, wire.CodeValueTooLarge,
			fmt.Sprintf("a snapshot has at most %d keys: list a narrower range, or take a backup", wire.MaxListLimit))
	}
	for _, item := range items {
		if !l.yield(item, nil) {
			break
		}
	}
	return nil
}

// readPage reads a whole listing reply. It returns an error if the reply is incomplete.
func readPage(body io.Reader, silence *watchdog.Watchdog) (items []Item, end wire.End, err error) {
	err = eachLine(body, silence, func(line []byte) (isEnd bool, err error) {
		if end, isEnd, err = parseEnd(line); isEnd {
			return true, err
		}
		item, err := parseItem(line)
		items = append(items, item)
		return false, err
	})
	return items, end, err
}

func parseItem(line []byte) (Item, error) {
	var e wire.Entry
	if err := json.Unmarshal(line, &e); err != nil {
		return Item{}, fmt.Errorf("line of a listing: %w", err)
	}
	return itemOf(e), nil
}

// fetch reads one page. Config.Timeout restarts whenever a key arrives, because a long page may
// take longer than the timeout.
func (l *lister) fetch(ctx context.Context, r *request) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l.progress = watchdog.New(l.c.config.Timeout, cancel)
	l.progress.Start()
	defer l.progress.Stop()
	if _, failure := l.c.doUnbounded(ctx, r); failure != nil {
		return failure
	}
	return nil
}

func (l *lister) page() (*request, *Error) {
	size := l.options.PageSize
	if size <= 0 {
		size = wire.DefaultListLimit
	}
	if l.options.Limit > 0 {
		size = min(size, l.left)
	}
	query := url.Values{"limit": {strconv.Itoa(min(size, wire.MaxListLimit))}}
	if l.cursor != "" {
		query.Set("cursor", l.cursor)
	}
	return l.options.request(l.c, "list", query)
}

// consume yields the keys of one reply, except those that an earlier attempt at this page has
// yielded.
func (l *lister) consume(response *http.Response, silence *watchdog.Watchdog) error {
	return eachLine(response.Body, silence, func(line []byte) (bool, error) {
		end, isEnd, err := parseEnd(line)
		if isEnd && end.Count > 0 && end.Cursor != "" {
			// Ignore the error if the server stopped early but sent some keys and a cursor. The
			// keys that arrived have no gaps, and the next page continues after them.
			err = nil
		}
		if err != nil || isEnd {
			l.next = end.Cursor
			return true, err
		}
		item, err := parseItem(line)
		if err != nil || l.hasYielded(item.Key) {
			return false, err
		}
		l.last = item.Key
		silence.Stop() // time spent in the caller's loop body does not count toward the timeouts
		l.progress.Stop()
		more := l.yield(item, nil)
		silence.Start()
		l.progress.Start()
		l.left--
		l.stopped = !more || (l.options.Limit > 0 && l.left <= 0)
		return l.stopped, nil
	})
}

func (l *lister) hasYielded(key string) bool {
	if l.options.Reverse {
		return l.last != "" && key >= l.last
	}
	return key <= l.last
}

// eachLine calls f for each line until f returns done or an error. It is an error if the stream
// ends before that.
func eachLine(body io.Reader, silence *watchdog.Watchdog, f func(line []byte) (done bool, err error)) error {
	scanner := bufio.NewScanner(body)
	scanner.Buffer(make([]byte, 32<<10), wire.MaxLineBytes)
	for scanner.Scan() {
		silence.Start()
		done, err := f(scanner.Bytes())
		if done || err != nil {
			return err
		}
	}
	if err := scanner.Err(); err != nil {
		return err
	}
	return errCut
}

// parseEnd reports whether line is the final line of a stream (wire.End), and parses it. It returns
// an error if the final line says that the stream is incomplete.
func parseEnd(line []byte) (wire.End, bool, error) {
	var end struct {
		wire.End
		Complete *bool `json:"complete"`
	}
	if !bytes.Contains(line, []byte(`"complete"`)) { // a cheap filter: every final line contains this text
		return wire.End{}, false, nil
	}
	if err := json.Unmarshal(line, &end); err != nil || end.Complete == nil {
		return wire.End{}, false, nil // an ordinary item whose key or value is "complete"; the caller parses it
	}
	end.End.Complete = *end.Complete
	if end.End.Complete {
		return end.End, true, nil
	}
	if end.Problem == nil {
		return end.End, true, errors.New("the server could not complete the stream")
	}
	return end.End, true, fmt.Errorf("the server could not complete the stream: %s: %s",
		end.Problem.Code, end.Problem.Detail)
}
