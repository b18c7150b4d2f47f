package client

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"time"
)

// roundTrip sends r on a connection to the endpoint, and retires the endpoint's other connections
// if that connection turns out to be dead. After an error, connected says whether r may have been
// sent. The caller must close the body of the response. For progress, see newRequest.
func (s *sender) roundTrip(
	ctx context.Context, r *request, endpoint *url.URL, progress func(),
) (response *http.Response, connected bool, err error) {
	pool, sent := s.connections.borrow(endpoint.Host), time.Now()
	end := func(failed bool) {
		s.connections.giveBack(endpoint.Host, pool, failed && seemsDead(ctx, sent, s.probes.lastReply(endpoint)))
	}
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		if connected = true; r.connected != nil {
			r.connected()
		}
	}})
	response, err = pool.RoundTrip(s.newRequest(traced, r, endpoint, progress))
	if err != nil {
		end(connected)
		return nil, connected, err
	}
	response.Body = &replyBody{ReadCloser: response.Body, end: end}
	return response, true, nil
}

// replyBody is the body of a reply. When it is closed, it reports whether reading it has failed.
type replyBody struct {
	io.ReadCloser
	end    func(failed bool)
	failed bool
}

func (b *replyBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.failed = b.failed || (err != nil && err != io.EOF)
	return n, err
}

func (b *replyBody) Close() error {
	defer b.end(b.failed)
	return b.ReadCloser.Close()
}
