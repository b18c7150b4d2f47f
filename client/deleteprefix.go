package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/kvorum/kvorum/client/wire"
)

// DeletePrefix deletes all keys that begin with prefix, which must not be empty, and returns the
// number of deleted keys. The number may be too low if a reply was lost. The deletion is not
// atomic: other requests may run in between, and keys that are written meanwhile may remain. After
// an error, call DeletePrefix again to delete the remaining keys.
//
// DeletePrefix sends as many requests as it needs, each limited by Config.Timeout. If progress is
// not nil, it is called between two requests with the number of keys deleted so far.
func (c *Client) DeletePrefix(
	ctx context.Context, prefix string, progress func(deleted uint64),
) (deleted uint64, err error) {
	const operation = "delete-prefix"
	if prefix == "" {
		return 0, refuse(operation, "", wire.CodeInvalidRequest,
			"the prefix is empty: say how the keys begin that are to be deleted")
	}
	if e := checkKey(operation, prefix); e != nil {
		return 0, e
	}
	r := &request{
		operation:  operation,
		key:        prefix,
		method:     http.MethodDelete,
		path:       "/v1/kv",
		query:      url.Values{"prefix": {prefix}}.Encode(),
		write:      true,
		repeatable: true,
	}
	for {
		reply, failure := c.do(ctx, r)
		if failure != nil {
			if deleted > 0 { // earlier requests have deleted keys, so "not applied" would be wrong
				failure.Outcome = wire.Unknown
				failure.Detail = fmt.Sprintf("%d keys were deleted, perhaps not all: %s", deleted, failure.Detail)
			}
			return deleted, failure
		}
		var piece wire.PrefixDeleted
		if err := json.Unmarshal(reply.body, &piece); err != nil {
			return deleted, &Error{
				Operation: operation,
				Key:       prefix,
				Outcome:   wire.Unknown,
				Code:      wire.CodeUnknownOutcome,
				Status:    reply.status,
				Err:       errNotKvorum,
			}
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
