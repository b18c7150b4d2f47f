package importer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/bulk"
)

// explainWaitAfter is how long an import must make no progress before it prints why it is waiting.
// Most cluster problems resolve sooner.
const explainWaitAfter = 2 * time.Second

// sayWhyItWaits prints why the import is waiting, once for each problem code. Other commands would
// fail with such an error, but an import keeps retrying, because a node restart should not abort
// the import of a long file. result is a result that requires a retry. err is the error of the
// whole request, if it failed. since is the time since the last line was stored.
func (j *Job) sayWhyItWaits(ctx context.Context, result client.Result, err error, since time.Duration) {
	code, reason, lasting := wire.Code(""), "", false
	if failure := bulk.FailureOf(result); failure.Status != 0 {
		code, reason = failure.Code, bulk.DetailOf(result)
	}
	var e *client.Error
	if errors.As(err, &e) {
		code, reason = e.Code, e.Error()
		if e.Status == 0 && errors.Is(err, client.ErrUnavailable) {
			reason, lasting = fmt.Sprintf("%s: %v", e.Detail, e.Err), true
		}
	}
	switch code {
	case wire.CodeMemoryQuota, wire.CodeDiskFull, wire.CodeTooManyWriters:
		lasting = true
	}
	if reason == "" || ctx.Err() != nil || (!lasting && since < explainWaitAfter) {
		// An interrupted request says nothing about the state of the servers.
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.waits[code] {
		if j.waits == nil {
			j.waits = map[wire.Code]bool{}
		}
		j.waits[code] = true
		j.meter.Say(fmt.Sprintf("%s; trying again until nothing could be stored for %s", reason, j.options.RetryFor))
	}
}
