package driver

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"slices"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/bench/load"
	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// HTTP speaks kvorum's API in HTTP/1.1, without pipelining. It does not use the client of net/http,
// which takes about as much CPU time as the server that is measured.
func HTTP(target Target, clients int) (*Pool, error) {
	return socketPool(target, clients, func(s *sockets) load.Client { return &httpClient{sockets: s} }), nil
}

type httpClient struct {
	*sockets
	batch   []byte
	writeID wire.WriteID // of the last put
	reply   httpReply
}

func (c *httpClient) Get(ctx context.Context, key []byte) ([]byte, error) {
	c.request = append(append(append(c.request[:0], "GET /v1/kv/"...), key...), c.target.GetQuery...)
	err := c.send(ctx, key, nil)
	if err == nil {
		err = c.reply.checkApplied()
	}
	return c.reply.body, err
}

func (c *httpClient) Put(ctx context.Context, pairs []load.Pair) error {
	if len(pairs) > 1 {
		return c.putBatch(ctx, pairs)
	}
	c.request = append(append(c.request[:0], "PUT /v1/kv/"...), pairs[0].Key...)
	if err := c.send(ctx, pairs[0].Key, pairs[0].Value); err != nil {
		return err
	}
	return c.reply.checkApplied()
}

func (c *httpClient) putBatch(ctx context.Context, pairs []load.Pair) error {
	c.batch = c.batch[:0]
	for _, p := range pairs {
		c.batch = append(append(c.batch, `{"op":"put","key":"`...), p.Key...)
		c.batch = append(append(append(c.batch, `","value":"`...), p.Value...), "\"}\n"...)
	}
	c.request = append(c.request[:0], "POST /v1/batch"...)
	if err := c.send(ctx, pairs[0].Key, c.batch); err != nil {
		return err
	}
	if applied := bytes.Count(c.reply.body, []byte(`"outcome":"applied"`)); applied != len(pairs) {
		return fmt.Errorf("%d of %d puts: a batch was not applied as a whole", applied, len(pairs))
	}
	return nil
}

// send completes c.request, which has method and path. A status other than 2xx is an error.
func (c *httpClient) send(ctx context.Context, key, body []byte) error {
	r := append(c.request, " HTTP/1.1\r\nHost: 127.0.0.1"...)
	if c.target.Token != "" {
		r = append(append(r, "\r\nAuthorization: Bearer "...), c.target.Token...)
	}
	if c.target.WriteIDs && body != nil {
		c.writeID = client.NextWriteID(c.writeID)
		r = append(append(r, "\r\n"+wire.HeaderWriteID+": "...), c.writeID.String()...)
	}
	if body != nil {
		r = strconv.AppendInt(append(r, "\r\nContent-Length: "...), int64(len(body)), 10)
	}
	c.request = append(append(r, "\r\n\r\n"...), body...)
	if err := c.exchange(ctx, key, c.reply.read); err != nil {
		return err
	}
	if c.reply.closes {
		_ = c.Close()
	}
	switch {
	case c.reply.status/100 == 2:
		return nil
	case c.reply.status == http.StatusNotFound:
		return fmt.Errorf("%w: %s is absent", load.ErrWrong, key)
	case c.reply.notApplied && bytes.Contains(c.reply.body, []byte(`"overloaded"`)):
		return load.RetryAfter(time.Duration(c.reply.retryAfter) * time.Second)
	}
	return fmt.Errorf("%.300s: status %d", c.reply.body, c.reply.status)
}

type httpReply struct {
	status, length      int
	retryAfter          int // seconds
	applied, notApplied bool
	chunked, closes     bool
	body                []byte
}

func (r *httpReply) checkApplied() error {
	if !r.applied {
		return fmt.Errorf("%w: status %d without the outcome applied", load.ErrWrong, r.status)
	}
	return nil
}

func (r *httpReply) read(from *bufio.Reader) error {
	*r = httpReply{body: r.body[:0]}
	line, err := from.ReadSlice('\n')
	if err != nil {
		return err
	}
	status, isHTTP := bytes.CutPrefix(line, []byte("HTTP/1.1 "))
	if r.status, err = strconv.Atoi(string(status[:min(3, len(status))])); err != nil || !isHTTP {
		return fmt.Errorf("%w: status line %q", load.ErrWrong, line)
	}
	if err := r.readHeaders(from); err != nil {
		return err
	}
	if !r.chunked {
		r.body = slices.Grow(r.body, r.length)[:r.length]
		_, err = io.ReadFull(from, r.body)
		return err
	}
	body := bytes.NewBuffer(r.body)
	if _, err := body.ReadFrom(httputil.NewChunkedReader(from)); err != nil {
		return err
	}
	r.body = body.Bytes()
	return r.readHeaders(from) // the trailer
}

// readHeaders reads the header lines of a reply. It recognizes header names only in the two
// spellings that Go servers and HAProxy use.
func (r *httpReply) readHeaders(from *bufio.Reader) error {
	for {
		line, err := from.ReadSlice('\n')
		if err != nil || len(line) <= len("\r\n") {
			return err
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimSpace(value)
		switch string(name) {
		case "Content-Length", "content-length":
			if r.length, err = strconv.Atoi(string(value)); err != nil || r.length < 0 {
				return fmt.Errorf("%w: header %q", load.ErrWrong, line)
			}
		case "Retry-After", "retry-after":
			r.retryAfter, _ = strconv.Atoi(string(value)) // 0: as if it were absent
		case "Transfer-Encoding", "transfer-encoding":
			r.chunked = true
		case "Connection", "connection":
			r.closes = string(value) == "close"
		case "Kvorum-Outcome", "kvorum-outcome":
			r.applied, r.notApplied = string(value) == "applied", string(value) == "not-applied"
		}
	}
}
