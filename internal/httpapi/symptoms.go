package httpapi

import (
	"net/http"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/symptoms"
)

// requestRecord tells the symptoms.Recorder how requests for data have ended, wherever they were
// refused.
type requestRecord struct {
	recorder *symptoms.Recorder
	cluster  Cluster
}

// noteKey records an operation on one key, alone or in a batch. code and detail are "" after a
// success.
func (r requestRecord) noteKey(req *kv.Request, start time.Time, code wire.Code, detail string) {
	group := symptoms.Group{Kind: wire.RequestsWrite}
	if req.Operation.Reads() {
		group.Kind = wire.RequestsRead
	} else if req.Operation == kv.Delete {
		group.Kind = wire.RequestsDelete
	}
	if shard, err := r.cluster.Routing().ShardOf(req.Key); err == nil {
		group.Shard, group.HasShard = shard, true
	}
	r.recorder.NoteRequest(group, start, code, detail)
}

// noteRoute records a request whose handler has recorded nothing. failed is nil after a success.
func (r requestRecord) noteRoute(operation string, req *http.Request, start time.Time, failed *wire.Error) {
	var kind wire.RequestKind
	switch operation {
	case "key": // always a failure
		if parsed, err := parseRequest(req); err == nil {
			r.noteKey(&parsed, start, failed.Code, failed.Detail)
		}
		return
	case "batch":
		kind = wire.RequestsBatch
	case "transaction":
		kind = wire.RequestsTransaction
	case "list":
		kind = wire.RequestsListing
	case "delete-prefix":
		kind = wire.RequestsDelete
	default:
		return
	}
	if failed == nil {
		failed = new(wire.Error)
	}
	r.recorder.NoteRequest(symptoms.Group{Kind: kind}, start, failed.Code, failed.Detail)
}
