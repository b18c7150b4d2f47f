package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/kvorum/kvorum/client/wire"
)

// DeletePrefix deletes all keys that begin with prefix, which must not be empty, and returns how
// many. If a reply was lost, there may have been more. This is not atomic: other requests come in
// between, and keys that are stored meanwhile may stay. After an error, call it again for the rest.
//
// It sends requests, each bounded by Config.Timeout, until all keys are deleted. Between two of
// them it calls progress, if that is not nil, with the number of keys so far.
func (c *Client) DeletePrefix(ctx context.Context, prefix string, progress func(deleted uint64)) (deleted uint64, err error) {
	const operation = "delete-prefix"
	if e := checkKey(operation, prefix); e != nil {
		return 0, e
	}
	r := &request{operation: operation, key: prefix, method: http.MethodDelete, path: "/v1/kv", query: url.Values{"prefix": {prefix}}.Encode(), write: true, repeatable: true}
	for {
		reply, failure := c.do(ctx, r)
		if failure != nil {
			if deleted > 0 { // so it is not true that nothing was applied
				failure.Outcome = wire.Unknown
				failure.Detail = fmt.Sprintf("%d keys were deleted, perhaps not all: %s", deleted, failure.Detail)
			}
			return deleted, failure
		}
		var piece wire.PrefixDeleted
		if err := json.Unmarshal(reply.body, &piece); err != nil {
			return deleted, &Error{Operation: operation, Key: prefix, Outcome: wire.Unknown, Code: wire.CodeUnknownOutcome, Status: reply.status, Err: errNotKvorum}
		}
		deleted += piece.Deleted
		if piece.Complete {
			return deleted, nil
		}
		if progress != nil {
			progress(deleted)
		}
	}
}
