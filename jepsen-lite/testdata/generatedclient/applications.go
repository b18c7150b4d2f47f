package main

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"

	"generatedclient/kvorum"
)

// applications uses counters, keys that expire, transactions and watches.
func (d *driver) applications() {
	long := strings.Repeat("k", 1025)
	d.increment("count:a", kvorum.IncrementKeyParams{}, want{status: 200}, "1")
	d.increment("count:a", kvorum.IncrementKeyParams{By: to(int64(-4)), IdempotencyKey: to("count")},
		want{status: 200}, "-3")
	d.increment("count:a", kvorum.IncrementKeyParams{By: to(int64(5)), IdempotencyKey: to("count")}, want{
		status: 422,
		code:   kvorum.ProblemCodeIdempotencyKeyReused,
	}, "")
	d.increment("count:a", kvorum.IncrementKeyParams{IfMatch: to(`"999999"`)}, want{
		status: 412,
		code:   kvorum.ProblemCodePreconditionFailed,
	}, "")
	d.increment(long, kvorum.IncrementKeyParams{}, want{status: 414, code: kvorum.ProblemCodeKeyTooLong}, "")
	d.put("word:a", "seven", kvorum.PutKeyParams{}, want{status: 201})
	d.increment("word:a", kvorum.IncrementKeyParams{}, want{status: 409, code: kvorum.ProblemCodeNotANumber}, "")

	d.expire("count:a", kvorum.SetExpiryParams{Ttl: to("1h"), IdempotencyKey: to("expire")}, want{status: 200})
	d.expire("count:a", kvorum.SetExpiryParams{Ttl: to("2h"), IdempotencyKey: to("expire")}, want{
		status: 422,
		code:   kvorum.ProblemCodeIdempotencyKeyReused,
	})
	d.expire("count:a", kvorum.SetExpiryParams{Ttl: to("1h"), IfMatch: to(`"999999"`)}, want{
		status: 412,
		code:   kvorum.ProblemCodePreconditionFailed,
	})
	d.expire("none:a", kvorum.SetExpiryParams{Ttl: to("1h")}, want{status: 404, code: kvorum.ProblemCodeNotFound})
	d.expire(long, kvorum.SetExpiryParams{Ttl: to("1h")}, want{status: 414, code: kvorum.ProblemCodeKeyTooLong})

	d.transactions()
	d.watch()
	r, err := d.c.DeletePrefixWithResponse(d.ctx, &kvorum.DeletePrefixParams{Prefix: "txn:"})
	d.got("deletePrefix", r, err, want{
		status: 200,
		check: func() error {
			return equal("the reply", *r.JSON200, kvorum.PrefixDeleted{Deleted: 2, Complete: true})
		},
	})
	r, err = d.c.DeletePrefixWithResponse(d.ctx, &kvorum.DeletePrefixParams{Prefix: long})
	d.got("deletePrefix", r, err, want{status: 414, code: kvorum.ProblemCodeKeyTooLong})
}

func (d *driver) increment(key string, p kvorum.IncrementKeyParams, w want, sum string) {
	r, err := d.c.IncrementKeyWithResponse(d.ctx, key, &p)
	if w.status == 200 {
		w.check = func() error { return equal("the sum", strings.TrimSpace(string(r.Body)), sum) }
	}
	d.got("incrementKey", r, err, w)
}

func (d *driver) expire(key string, p kvorum.SetExpiryParams, w want) {
	r, err := d.c.SetExpiryWithResponse(d.ctx, key, &p)
	d.got("setExpiry", r, err, w)
}

func (d *driver) transact(request kvorum.TransactionRequest, key string, w want) {
	p := kvorum.TransactParams{}
	if key != "" {
		p.IdempotencyKey = &key
	}
	r, err := d.c.TransactWithResponse(d.ctx, &p, request)
	if check := w.check; check == nil && w.status == 200 {
		w.check = func() error { return strict(r.Body, new(kvorum.TransactionReply)) }
	}
	d.got("transact", r, err, w)
}

func (d *driver) transactions() {
	put := func(key, value string) kvorum.BatchOperation {
		return kvorum.BatchOperation{Op: kvorum.Put, Key: &key, Value: &value}
	}
	first := kvorum.TransactionRequest{
		Compare: to([]kvorum.Comparison{{Key: to("txn:a"), Absent: to(true)}}),
		Then:    to([]kvorum.BatchOperation{put("txn:a", "1"), put("txn:b", "2")}),
		Else:    to([]kvorum.BatchOperation{{Op: kvorum.Get, Key: to("txn:b")}}),
	}
	d.transact(first, "txn", want{status: 200})
	d.transact(first, "", want{status: 200})
	d.transact(kvorum.TransactionRequest{Then: first.Then}, "txn", want{
		status: 422,
		code:   kvorum.ProblemCodeIdempotencyKeyReused,
	})
	d.transact(kvorum.TransactionRequest{
		Then: to([]kvorum.BatchOperation{put("txn:b", "3"), {Op: kvorum.Increment, Key: to("word:a")}}),
	}, "", want{status: 409, code: kvorum.ProblemCodeNotANumber})
	many := make([]kvorum.BatchOperation, 129)
	for i := range many {
		many[i] = put(fmt.Sprint("txn:", i), "")
	}
	d.transact(kvorum.TransactionRequest{Then: &many}, "", want{status: 413, code: kvorum.ProblemCodeValueTooLarge})
}

// watch reads a stream until all present keys have come.
func (d *driver) watch() {
	response, err := d.c.WatchKeys(d.ctx, &kvorum.WatchKeysParams{Prefix: to("txn:")})
	if err == nil {
		defer response.Body.Close()
		err = presentKeys(response)
	}
	if err != nil {
		d.wrong++
		fmt.Println("watchKeys 0 wrong:", err)
	} else {
		fmt.Println("watchKeys 200")
	}
	h, err := d.c.HeadWatchWithResponse(d.ctx, &kvorum.HeadWatchParams{Prefix: to("txn:")})
	d.got("headWatch", h, err, want{status: 200})
	r, err := d.c.WatchKeysWithResponse(d.ctx, &kvorum.WatchKeysParams{Key: to(strings.Repeat("k", 1025))})
	d.got("watchKeys", r, err, want{status: 414, code: kvorum.ProblemCodeKeyTooLong})
}

func presentKeys(response *http.Response) error {
	puts, event := 0, ""
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		name, text, _ := strings.Cut(lines.Text(), ": ")
		switch {
		case name == "event" && text == "ready":
			return equal("the number of present keys", puts, 2)
		case name == "event":
			event = text
		case name == "data" && event == "put":
			puts++
			if err := strict([]byte(text), new(kvorum.Entry)); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("status %d: the stream ended before the event ready, after %d keys", response.StatusCode, puts)
}
