package rpc

import (
	"context"
	"net/http"
	"net/url"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

const pathOperations = "/v1/shard/operations"

type operationsReply struct {
	Found []kv.OperationRecord
	Owned store.BucketSet
}

func (c replicaClient) Operations(ctx context.Context, key string) ([]kv.OperationRecord, store.BucketSet, error) {
	reply, err := callJSON[operationsReply](ctx, c.endpoint, http.MethodGet,
		pathOperations+"?key="+url.QueryEscape(key), nil)
	if err != nil {
		return nil, "", err
	}
	return reply.Found, reply.Owned, nil
}

func (s *replicaServer) operationsRoute() {
	s.handle(http.MethodGet, pathOperations, "operation", func(w http.ResponseWriter, req *http.Request) error {
		ctx, cancel := s.bounded(req)
		defer cancel()
		found, owned, err := s.replica.Operations(ctx, req.URL.Query().Get("key"))
		return httpio.ReplyJSON(w, operationsReply{found, owned}, err)
	})
}
