package shardrouter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/kvorum/kvorum/wire"
)

// maxReplyBytes bounds the JSON replies of other nodes.
const maxReplyBytes = 16 << 20

// ask sends a small JSON request to a node and decodes its reply. in and out may be nil.
func (r *Router) ask(ctx context.Context, to target, method, path string, in, out any) error {
	_, err := r.askWith(ctx, to, http.Header{}, method, path, in, out)
	return err
}

// askWith is ask with request headers. It returns the headers of the reply.
func (r *Router) askWith(ctx context.Context, to target, header http.Header, method, path string, in, out any) (http.Header, error) {
	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return nil, fmt.Errorf("request to %s: %w", to, err)
		}
	}
	return r.askBytes(ctx, to, header, method, path, body, out)
}

// askBytes is askWith for a body that is encoded already.
func (r *Router) askBytes(ctx context.Context, to target, header http.Header, method, path string, body []byte, out any) (http.Header, error) {
	at, err := url.Parse(path)
	if err != nil {
		return nil, fmt.Errorf("request to %s: %w", to, err)
	}
	response, err := r.send(ctx, to, call{method: method, url: *at, header: header, body: body})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if err := refusalOf(response); err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxReplyBytes))
	if err == nil && out != nil {
		err = json.Unmarshal(text, out)
	}
	if err != nil {
		return nil, &transportError{to: to, sent: true, err: err}
	}
	return response.Header, nil
}

// refusalOf is the error that another node's reply carries, nil if it carries none. A body that is
// no problem body gives CodeInternal, whose outcome is unknown.
func refusalOf(response *http.Response) error {
	if response.StatusCode < http.StatusBadRequest {
		return nil
	}
	leader := response.Header.Get(wire.HeaderLeader)
	movedTo, _ := strconv.ParseUint(response.Header.Get(wire.HeaderMovedTo), 10, 32) // 0: it has not
	if response.Request.Method == http.MethodHead {                                  // such replies have no body: the status must do
		failed := &wire.Error{Code: codeOfStatus(response.StatusCode), Detail: "a node answered " + response.Status, Leader: leader, MovedTo: uint32(movedTo)}
		if movedTo != 0 {
			failed.Code = wire.CodeSlotMoved
		}
		return failed
	}
	var problem wire.Problem
	text, err := io.ReadAll(io.LimitReader(response.Body, maxReplyBytes))
	if err == nil {
		err = json.Unmarshal(text, &problem)
	}
	if _, known := wire.Codes[problem.Code]; err != nil || !known {
		return &wire.Error{Code: wire.CodeInternal, Detail: fmt.Sprintf("a node answered %s: %v", response.Status, errors.Join(err, fmt.Errorf("code %q", problem.Code)))}
	}
	retryAfter, _ := strconv.Atoi(response.Header.Get("Retry-After")) // 0: as its code says
	return &wire.Error{Code: problem.Code, Detail: problem.Detail, Leader: leader, MovedTo: uint32(movedTo), RetryAfter: retryAfter}
}

// codeOfStatus is the problem code that a replica's status for a key usually stands for, where the
// body is not read.
func codeOfStatus(status int) wire.Code {
	switch status {
	case http.StatusBadRequest:
		return wire.CodeInvalidRequest
	case http.StatusNotFound:
		return wire.CodeNotFound
	case http.StatusConflict:
		return wire.CodeSessionUnknown
	case http.StatusPreconditionFailed:
		return wire.CodePreconditionFailed
	case http.StatusMisdirectedRequest:
		return wire.CodeMisdirected
	case http.StatusRequestedRangeNotSatisfiable:
		return wire.CodeRange
	case http.StatusUnprocessableEntity:
		return wire.CodeIdempotencyMismatch
	case http.StatusTooManyRequests:
		return wire.CodeOverloaded
	case http.StatusServiceUnavailable:
		return wire.CodeNotReady
	case http.StatusGatewayTimeout:
		return wire.CodeUnknownOutcome
	case http.StatusInsufficientStorage:
		return wire.CodeDiskFull
	}
	if status >= http.StatusBadRequest {
		return wire.CodeInternal
	}
	return ""
}
