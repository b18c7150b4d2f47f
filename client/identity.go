package client

import (
	"net/http"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
)

// knownCluster is the id of the first cluster that has answered a Client. Revisions, locks and
// idempotency keys mean nothing in another one.
type knownCluster struct {
	id atomic.Pointer[string]
}

// ClusterID returns the id of the cluster that has answered; "" before the first reply. A program
// that keeps revisions across restarts should keep it too, and send it in Config.Header as
// wire.HeaderCluster.
func (c *Client) ClusterID() string {
	if id := c.sender.cluster.id.Load(); id != nil {
		return *id
	}
	return ""
}

// addTo makes other clusters refuse a request.
func (k *knownCluster) addTo(h http.Header) {
	if id := k.id.Load(); id != nil {
		h[wire.HeaderCluster] = []string{*id}
	}
}

// accepts learns the cluster from a reply. It reports false if another cluster may have executed
// the request, which was then sent before the first reply.
func (k *knownCluster) accepts(response *http.Response) bool {
	switch response.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusServiceUnavailable:
		return true // nothing was executed, and the next endpoint may be the right one
	}
	id := response.Header[wire.HeaderCluster]
	return len(id) == 0 || k.id.CompareAndSwap(nil, &id[0]) || *k.id.Load() == id[0]
}
