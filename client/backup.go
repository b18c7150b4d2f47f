package client

import (
	"context"
	"io"
	"net/http"

	"github.com/kvorum/kvorum/client/internal/watchdog"
	"github.com/kvorum/kvorum/client/wire"
)

// Backup hands the state of all keys at one moment to read, as JSON lines. It must begin within
// Config.Timeout. Then it may take as long as it needs, and ends when the server sends nothing for
// Config.AttemptTimeout. read is called at most once, and its error is returned. Only the last line
// tells whether the backup is complete, and not this method.
func (c *Client) Backup(ctx context.Context, read func(io.Reader) error) error {
	return c.backup(ctx, "", read)
}

// PartialBackup is Backup without the shards that do not answer within some seconds. The first line
// says what is missing.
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
	r := &request{operation: "backup", method: http.MethodGet, path: "/v1/backup", query: query, consume: func(response *http.Response, silence *watchdog.Watchdog) error {
		begin.Stop()
		failed = read(timeoutReader{response.Body, silence})
		return nil // an error would make the client send the request again
	}}
	r.longReply, r.failedInBody = true, func() bool { return failed != nil }
	if _, failure := c.doUnbounded(ctx, r); failure != nil {
		return failure
	}
	return failed
}

// timeoutReader bounds the time of each Read, and not the time between them.
type timeoutReader struct {
	io.Reader
	silence *watchdog.Watchdog
}

func (r timeoutReader) Read(p []byte) (int, error) {
	r.silence.Start()
	defer r.silence.Stop()
	return r.Reader.Read(p)
}

// PrepareRestore makes an empty cluster ready for the operations "restore" of Batch, which name the
// same baseRevision. It can be repeated. ErrConflict: the cluster is not empty.
func (c *Client) PrepareRestore(ctx context.Context, baseRevision uint64) error {
	r := &request{operation: "restore", method: http.MethodPost, path: "/v1/restore", write: true, repeatable: true}
	body := wire.RestoreRequest{BaseRevision: baseRevision}
	return c.call(ctx, r, body, &body)
}

// RestoreToken makes an access token of a backup valid in this cluster. It can be repeated.
// ErrConflict: another token has its name.
func (c *Client) RestoreToken(ctx context.Context, t wire.Token) error {
	r := &request{operation: "restore token", key: t.Name, method: http.MethodPost, path: "/v1/tokens", write: true, repeatable: true}
	return c.call(ctx, r, wire.CreateToken{Name: t.Name, Permissions: t.Permissions, ID: t.ID, Hash: t.Hash, Created: t.Created}, new(wire.CreatedToken))
}
