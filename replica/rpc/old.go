package rpc

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
)

// OldSend is temporary, for callers that are not in this package yet.
func (c *Client) OldSend(ctx context.Context, to kv.Target, isNode bool, method string, at url.URL, header http.Header, body [][]byte, timeout time.Duration, p int) (*http.Response, error) {
	return endpoint{c, to.Node, to.Address, to.Shard, isNode}.send(ctx, call{method: method, url: at, header: header, body: body, headerTimeout: timeout, pool: pool(p)})
}
