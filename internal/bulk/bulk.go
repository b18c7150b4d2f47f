// Package bulk has what an import and a restore both need to store many keys through the client:
// the rules for sending a batch again, and the reporting of progress.
package bulk

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/await"
)

// BatchBytes limits the keys and values of one batch. JSON escaping can make them six
// times as large.
const BatchBytes = 2 << 20

// TransferTime is added to the timeout of a call, so that batches can pass a slow link. It is
// enough for about four batches at 1 Mbit/s.
const TransferTime = time.Minute

// IsRefused reports whether the status of an operation means that it will never be stored.
func IsRefused(status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusPreconditionFailed, http.StatusRequestEntityTooLarge,
		http.StatusRequestURITooLong, http.StatusUnprocessableEntity:
		return true
	}
	return false
}

// IsPermanent reports whether retrying the request is useless, because the other side is not kvorum
// or does not accept our requests.
func IsPermanent(err error) bool {
	var e *client.Error
	if !errors.As(err, &e) {
		return false
	}
	switch e.Status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound,
		http.StatusMethodNotAllowed:
		return true
	}
	return false
}

// TooMuch reports whether the node, or a proxy, refused the request because it is too large.
func TooMuch(err error) bool {
	var e *client.Error
	return errors.As(err, &e) && e.Status == http.StatusRequestEntityTooLarge
}

// FailureOf returns why an operation of a batch was not applied. Its Status is 0 if the operation
// was applied or got no answer.
func FailureOf(r client.Result) *client.Error {
	if failure, ok := errors.AsType[*client.Error](r.Err); ok {
		return failure
	}
	return &client.Error{Outcome: r.Outcome}
}

// DetailOf describes why an operation of a batch was not applied.
func DetailOf(r client.Result) string {
	failure := FailureOf(r)
	if failure.Status == 0 {
		return "no answer"
	}
	return strconv.Itoa(failure.Status) + " " + string(failure.Code) + ": " + failure.Detail
}

// TTLOf converts the ttl_ms of a line in a file. A number that is too large stays too large instead
// of overflowing.
func TTLOf(milliseconds uint64) time.Duration {
	return time.Duration(min(milliseconds, uint64(math.MaxInt64/time.Millisecond))) * time.Millisecond
}

// BackOff waits before a batch is sent again, or until ctx ends. The wait is random, and its mean
// grows from 50 ms to 2 s with the number of rounds without progress.
func BackOff(ctx context.Context, round int) {
	d := min(2*time.Second, 50*time.Millisecond<<min(round, 6))
	await.Sleep(ctx, d/2+rand.N(d))
}
