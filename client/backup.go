package client

import (
	"context"
	"io"
	"net/http"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// Backup streams the state of all keys at one moment to the function read, as JSON lines. The reply
// must begin within Config.Timeout. After that it may take any time, but it fails if the server
// sends nothing for Config.AttemptTimeout. Backup calls read at most once and returns its error. A
// nil error does not mean that the backup is complete: the caller must check the last line.
func (c *Client) Backup(ctx context.Context, read func(io.Reader) error) error {
	return c.backup(ctx, "", read)
}

// PartialBackup is like Backup, but leaves out the shards that do not answer within a few seconds.
// The first line of the backup says what is missing.
func (c *Client) PartialBackup(ctx context.Context, read func(io.Reader) error) error {
	return c.backup(ctx, "partial=true", read)
}

func (c *Client) backup(ctx context.Context, query string, read func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	begin := watchdog.New(c.config.Timeout, cancel)
	begin.Start()
	defer begin.Stop()
	var failed error
	r := &request{
		operation: "backup",
		method:    http.MethodGet,
		path:      "/v1/backup",
		query:     query,
		consume: func(response *http.Response, silence *watchdog.Watchdog) error {
			begin.Stop()
			failed = read(timeoutReader{response.Body, silence})
			return nil // an error would make the client send the request again
		},
	}
	r.longReply, r.callerPaced = true, true
	r.failedInBody = func() bool { return failed != nil }
	if _, failure := c.doUnbounded(ctx, r); failure != nil {
		return failure
	}
	return failed
}

// timeoutReader limits the duration of each Read. The time between two reads is not limited.
type timeoutReader struct {
	io.Reader
	silence *watchdog.Watchdog
}

func (r timeoutReader) Read(p []byte) (int, error) {
	r.silence.Start()
	defer r.silence.Stop()
	return r.Reader.Read(p)
}

// PrepareRestore prepares an empty cluster for a restore. The keys are then written with Batch and
// OpRestore, which must carry the same baseRevision. PrepareRestore is safe to repeat. It
// returns ErrConflict if the cluster is not empty.
func (c *Client) PrepareRestore(ctx context.Context, baseRevision uint64) error {
	r := &request{operation: "restore", method: http.MethodPost, path: "/v1/restore", write: true, repeatable: true}
	body := wire.RestoreRequest{BaseRevision: baseRevision}
	return c.call(ctx, r, body, &body)
}

// RestoreToken makes an access token from a backup valid in this cluster. It is safe to repeat. It
// returns ErrConflict if a different token has the same name.
func (c *Client) RestoreToken(ctx context.Context, t wire.Token) error {
	r := &request{
		operation:  "restore token",
		key:        t.Name,
		method:     http.MethodPost,
		path:       "/v1/tokens",
		write:      true,
		repeatable: true,
	}
	return c.call(ctx, r, wire.CreateToken{
		Name:        t.Name,
		Permissions: t.Permissions,
		ID:          t.ID,
		Hash:        t.Hash,
		Created:     t.Created,
	}, new(wire.CreatedToken))
}
