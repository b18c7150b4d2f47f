package main

import (
	"bytes"
	"context"
	"net/http"
	"strconv"
	"strings"

	"generatedclient/kvorum"
)

const octets = "application/octet-stream"

// Keys with characters that have a meaning in URLs, and with invalid UTF-8. The test reads them
// back.
var oddKeys = []string{"odd/ key?a=b&c=d#e%2Fa", "odd//double/../a", "odd\xff\x00+;=,:b", "oddä c"}

func (d *driver) put(key, value string, p kvorum.PutKeyParams, w want) (etag string) {
	r, err := d.c.PutKeyWithBodyWithResponse(d.ctx, key, &p, octets, strings.NewReader(value))
	d.got("putKey", r, err, w)
	if err == nil {
		etag = r.HTTPResponse.Header.Get("ETag")
	}
	return etag
}

func (d *driver) get(key string, p kvorum.GetKeyParams, w want, value, etag string) {
	r, err := d.c.GetKeyWithResponse(d.ctx, key, &p)
	if w.status == 200 {
		w.check = func() error {
			if err := equal("the value", string(r.Body), value); err != nil {
				return err
			}
			return equal("the ETag", r.Headers200.ETag, etag)
		}
	}
	d.got("getKey", r, err, w)
}

func (d *driver) head(key string, p kvorum.HeadKeyParams, w want) {
	r, err := d.c.HeadKeyWithResponse(d.ctx, key, &p)
	d.got("headKey", r, err, w)
}

func (d *driver) delete(key string, p kvorum.DeleteKeyParams, w want) {
	r, err := d.c.DeleteKeyWithResponse(d.ctx, key, &p)
	d.got("deleteKey", r, err, w)
}

// values creates, replaces, updates, reads and deletes one key of each shard and the keys with
// special characters, also with conditions.
func (d *driver) values() {
	for _, key := range []string{"one:a", "one:b", "one:c"} {
		created := d.put(key, "first", kvorum.PutKeyParams{IfNoneMatch: to("*")}, want{status: 201})
		d.put(key, "again", kvorum.PutKeyParams{IfNoneMatch: to("*")}, want{
			status: 412,
			code:   kvorum.ProblemCodePreconditionFailed,
		})
		d.get(key, kvorum.GetKeyParams{}, want{status: 200}, "first", created)
		replaced := d.put(key, "second", kvorum.PutKeyParams{}, want{status: 200})
		d.put(key, "stale", kvorum.PutKeyParams{IfMatch: &created}, want{
			status: 412,
			code:   kvorum.ProblemCodePreconditionFailed,
		})
		d.put(key, "third", kvorum.PutKeyParams{IfMatch: &replaced}, want{status: 200})
		updated := d.put(key, "fourth", kvorum.PutKeyParams{IfMatch: to("*")}, want{status: 200})
		// the revision counts writes
		d.same("putKey", strconv.Itoa(revision(updated)), strconv.Itoa(revision(created)+3))
		d.get(key, kvorum.GetKeyParams{Consistency: to(kvorum.GetKeyParamsConsistencyLinearizable)}, want{status: 200},
			"fourth", updated)
		d.get(key, kvorum.GetKeyParams{IfMatch: &updated}, want{status: 200}, "fourth", updated)
		d.get(key, kvorum.GetKeyParams{IfNoneMatch: &updated}, want{status: 304}, "", "")
		d.get(key, kvorum.GetKeyParams{IfMatch: &created}, want{
			status:  412,
			code:    kvorum.ProblemCodePreconditionFailed,
			outcome: kvorum.OutcomeApplied,
		}, "", "")
		d.head(key, kvorum.HeadKeyParams{}, want{status: 200})
		d.head(key, kvorum.HeadKeyParams{IfNoneMatch: &updated}, want{status: 304})
		d.head(key, kvorum.HeadKeyParams{IfMatch: &created}, want{status: 412, outcome: kvorum.OutcomeApplied})
		d.delete(key, kvorum.DeleteKeyParams{IfMatch: &created}, want{
			status: 412,
			code:   kvorum.ProblemCodePreconditionFailed,
		})
		d.delete(key, kvorum.DeleteKeyParams{IfMatch: &updated}, want{status: 204})
		d.delete(key, kvorum.DeleteKeyParams{}, want{status: 404, code: kvorum.ProblemCodeNotFound})
		d.get(key, kvorum.GetKeyParams{}, want{
			status:  404,
			code:    kvorum.ProblemCodeNotFound,
			outcome: kvorum.OutcomeApplied,
		}, "", "")
		d.head(key, kvorum.HeadKeyParams{}, want{status: 404, outcome: kvorum.OutcomeApplied})
	}
	for i, key := range oddKeys {
		value := "odd value " + strconv.Itoa(i) + "\x00\xfe"
		etag := d.put(key, value, kvorum.PutKeyParams{}, want{status: 201})
		d.get(key, kvorum.GetKeyParams{}, want{status: 200}, value, etag)
	}
	d.weakReads()
}

// weakReads checks that bounded and stale reads are accepted. A bound of 1 ns makes a read see the
// write before it.
func (d *driver) weakReads() {
	r, err := d.c.PutKeyWithBodyWithResponse(d.ctx, "weak:a", &kvorum.PutKeyParams{XRequestId: to("generated-1")},
		octets, strings.NewReader("mine"))
	d.got("putKey", r, err, want{
		status: 201,
		check:  func() error { return equal("the request id", r.Headers201.XRequestId, "generated-1") },
	})
	if err != nil || r.Headers201 == nil {
		return
	}
	bounded := kvorum.GetKeyParams{Consistency: to(kvorum.GetKeyParamsConsistencyBounded), MaxStale: to("1ns")}
	d.get("weak:a", bounded, want{status: 200}, "mine", r.Headers201.ETag)
	stale := kvorum.GetKeyParams{Consistency: to(kvorum.GetKeyParamsConsistencyStale)}
	d.get("never:a", stale, want{status: 404, code: kvorum.ProblemCodeNotFound, outcome: kvorum.OutcomeApplied}, "", "")
}

// refusals sends requests for one key that a healthy cluster refuses.
func (d *driver) refusals() {
	long, large := strings.Repeat("k", 1025), string(bytes.Repeat([]byte{'x'}, 1<<20+1))
	malformed := to("12")
	bad, tooLong := kvorum.ProblemCodeInvalidRequest, kvorum.ProblemCodeKeyTooLong
	d.put("r:a", "v", kvorum.PutKeyParams{IfMatch: malformed}, want{status: 400, code: bad})
	d.put("r:a", large, kvorum.PutKeyParams{}, want{status: 413, code: kvorum.ProblemCodeValueTooLarge})
	d.put(long, "v", kvorum.PutKeyParams{}, want{status: 414, code: tooLong})
	d.get("r:a", kvorum.GetKeyParams{Consistency: to(kvorum.GetKeyParamsConsistency("eventual"))},
		want{status: 400, code: bad}, "", "")
	d.get(long, kvorum.GetKeyParams{}, want{status: 414, code: tooLong}, "", "")
	d.head("r:a", kvorum.HeadKeyParams{Consistency: to(kvorum.HeadKeyParamsConsistency("eventual"))}, want{status: 400})
	d.head(long, kvorum.HeadKeyParams{}, want{status: 414})
	d.delete("r:a", kvorum.DeleteKeyParams{IfMatch: malformed}, want{status: 400, code: bad})
	d.delete(long, kvorum.DeleteKeyParams{}, want{status: 414, code: tooLong})
	d.increment("r:a", kvorum.IncrementKeyParams{IfMatch: malformed}, want{status: 400, code: bad}, "")
	d.expire("r:a", kvorum.SetExpiryParams{Ttl: to("soon")}, want{status: 400, code: bad})
	d.foreignPage()
}

// foreignPage sends each operation on keys as a web page of another site would.
func (d *driver) foreignPage() {
	page := func(_ context.Context, request *http.Request) error {
		request.Header.Set("Origin", "https://other.example")
		request.Header.Set("Sec-Fetch-Site", "cross-site")
		return nil
	}
	refused := want{status: 403, code: kvorum.ProblemCodeForeignPage}
	put, err := d.c.PutKeyWithBodyWithResponse(d.ctx, "r:a", nil, octets, strings.NewReader("v"), page)
	d.got("putKey", put, err, refused)
	get, err := d.c.GetKeyWithResponse(d.ctx, "r:a", nil, page)
	d.got("getKey", get, err, refused)
	deleted, err := d.c.DeleteKeyWithResponse(d.ctx, "r:a", nil, page)
	d.got("deleteKey", deleted, err, refused)
	incremented, err := d.c.IncrementKeyWithResponse(d.ctx, "r:a", nil, page)
	d.got("incrementKey", incremented, err, refused)
	expired, err := d.c.SetExpiryWithResponse(d.ctx, "r:a", &kvorum.SetExpiryParams{Ttl: to("1h")}, page)
	d.got("setExpiry", expired, err, refused)
	listed, err := d.c.ListKeysWithResponse(d.ctx, nil, page)
	d.got("listKeys", listed, err, refused)
	batch, err := d.c.BatchWithBodyWithResponse(d.ctx, nil, ndjson, strings.NewReader(""), page)
	d.got("batch", batch, err, refused)
}

func revision(etag string) int {
	n, err := strconv.Atoi(strings.Trim(etag, `"`))
	if err != nil {
		return -1
	}
	return n
}
