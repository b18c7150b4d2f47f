package client

import (
	"net/http"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
)

// knownCluster holds the id of the first cluster that answered a Client. The client stays with that
// cluster, because its revisions, locks and idempotency keys are meaningless in any other cluster.
type knownCluster struct {
	id atomic.Pointer[string]
}

// ClusterID returns the id of the cluster that has answered this client, or "" before the first
// reply. A program that keeps revisions across restarts should store the id too, and send it in
// Config.Header under the name wire.HeaderCluster.
func (c *Client) ClusterID() string {
	if id := c.sender.cluster.id.Load(); id != nil {
		return *id
	}
	return ""
}

// addTo adds the cluster id to the headers of a request, so that any other cluster refuses the
// request.
func (k *knownCluster) addTo(h http.Header) {
	if id := k.id.Load(); id != nil {
		h[wire.HeaderCluster] = []string{*id}
	}
}

// accepts learns the cluster id from the first reply that has one. It returns false if the reply
// shows that a different cluster may have executed the request. That can happen only to a request
// that was sent before the id was known.
func (k *knownCluster) accepts(response *http.Response) bool {
	switch response.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusServiceUnavailable:
		return true // nothing was executed, and the next endpoint may be the right one
	}
	id := response.Header[wire.HeaderCluster]
	return len(id) == 0 || k.id.CompareAndSwap(nil, &id[0]) || *k.id.Load() == id[0]
}
