package random

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// upstream sends requests to the node without any fault, and records what the node answers. It does
// not use the client, which is under test.
type upstream struct {
	address   string
	transport *http.Transport
	report    *report

	mu             sync.Mutex
	firstExecution map[string]time.Duration // by the identity of the write
}

func (u *upstream) send(
	ctx context.Context, method, target string, header http.Header, body []byte,
) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+u.address+target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	return u.transport.RoundTrip(request)
}

func (u *upstream) fetch(method, target string, header http.Header, body []byte) (*reply, error) {
	response, err := u.send(context.Background(), method, target, header, body)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	r := &reply{status: response.StatusCode, header: response.Header}
	r.isStream = strings.Contains(r.header.Get("Content-Type"), "ndjson")
	r.body, err = io.ReadAll(response.Body)
	return r, err
}

// execute returns the node's reply to a request, or nil if the request is dropped.
func (u *upstream) execute(e *exchange) (r *reply) {
	if e.kind == watchRequest || u.isHeldTooLong(e) {
		return nil
	}
	var err error
	if e.isBatch() {
		r, err = u.executeBatch(e)
	} else if r, err = u.fetch(e.request.Method, e.request.RequestURI, e.request.Header, e.body); err == nil {
		for _, a := range e.attempts {
			a.executed = now()
			a.answer, err = a.answerIn(r)
		}
	}
	if err != nil {
		u.report.add("the node has failed to execute %s %s: %v", e.request.Method, e.request.URL, err)
		return nil
	}
	return r
}

// isHeldTooLong reports whether the front end has delayed a write until the node may have forgotten
// an earlier attempt. Write ids give no guarantee in that case.
func (u *upstream) isHeldTooLong(e *exchange) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, a := range e.attempts {
		first, found := u.firstExecution[a.identity()]
		if !found && a.identity() != "" {
			u.firstExecution[a.identity()] = now()
		}
		if found && e.fault.RequestDelay > 0 && now()-first > wire.WriteIDLifetime-time.Second {
			return true
		}
	}
	return false
}

// executeBatch executes the lines that the fault does not refuse, and merges the results.
func (u *upstream) executeBatch(e *exchange) (*reply, error) {
	results := make([]wire.BatchResult, len(e.attempts))
	var positions []int
	var body []byte
	for i, a := range e.attempts {
		if e.fault.Request == refuseLines && e.fault.Lines>>(i%8)&1 == 1 {
			problem := a.refusal()
			results[i] = wire.BatchResult{Status: problem.Status, Outcome: problem.Outcome, Problem: &problem}
		} else {
			positions, body = append(positions, i), append(body, a.line...)
		}
	}
	r, err := u.fetch(e.request.Method, e.request.RequestURI, e.request.Header, body)
	if err != nil || (r.status != http.StatusOK && len(body) > 0) {
		return nil, fmt.Errorf("reply %+v, error %v", r, err)
	}
	lines := slices.Collect(bytes.Lines(r.body))
	for n, i := range positions {
		if err := json.Unmarshal(lines[n], &results[i]); err != nil {
			return nil, err
		}
		e.attempts[i].executed, e.attempts[i].answer = now(), answerInLine(results[i])
	}
	var encoder wire.ResultEncoder
	r.status, r.body, r.isStream = http.StatusOK, nil, true
	r.header.Set(wire.HeaderOutcome, string(wire.Applied))
	for i := range results {
		results[i].Index = i
		r.body = encoder.AppendLine(r.body, &results[i])
	}
	r.body = fmt.Appendf(r.body, "{\"complete\":true,\"count\":%d}\n", len(results))
	return r, nil
}

func answerInLine(line wire.BatchResult) answer {
	if line.Problem != nil {
		return answer{code: line.Problem.Code, revision: line.Problem.Revision}
	}
	return answer{
		revision: line.Revision,
		value:    string(line.Value),
		created:  line.Status == http.StatusCreated,
		replayed: line.Replayed,
		receipt:  orZero(line.Receipt),
	}.withExpiry(time.Duration(line.TTL)*time.Millisecond, line.ExpiresAt)
}

// answerIn reads the reply to a request that is not a batch.
func (a *attempt) answerIn(r *reply) (answer, error) {
	switch {
	case r.status/100 != 2:
		var problem wire.Problem
		err := json.Unmarshal(r.body, &problem)
		return answer{code: problem.Code, revision: problem.Revision}, err
	case a.exchange.kind == transactionRequest:
		return answerInTransaction(a.transaction, r.body)
	case a.exchange.kind == deletePrefixRequest:
		return answerInDeletion(r, a.exchange.fault)
	}
	// Both headers are absent unless the key expires.
	ttl, _ := time.ParseDuration(r.header.Get(wire.HeaderExpiresIn) + "s")
	deadline, _ := time.Parse(time.RFC3339, r.header.Get(wire.HeaderExpiresAt))
	return answer{
		revision: revisionIn(r.header.Get("ETag")),
		value:    string(r.body),
		created:  r.status == http.StatusCreated,
		replayed: r.header.Get(wire.HeaderReplayed) == "true",
		receipt:  wire.ParseReceipt(r.header),
	}.withExpiry(ttl, deadline), nil
}

func answerInTransaction(request wire.TransactionRequest, body []byte) (answer, error) {
	var executed wire.TransactionReply
	if err := json.Unmarshal(body, &executed); err != nil {
		return answer{}, err
	}
	branch := request.Else
	if executed.Succeeded {
		branch = request.Then
	}
	results := make([]answer, len(branch))
	for i, operation := range branch {
		if i < len(executed.Results) {
			results[i] = answerInLine(executed.Results[i])
		} else if operation.Op != "put" {
			results[i].code = wire.CodeValueNotKept
		}
	}
	return transactionAnswer(executed.Succeeded, executed.Replayed, results), nil
}

func transactionAnswer(succeeded, replayed bool, results []answer) answer {
	text := fmt.Sprint("succeeded ", succeeded)
	for _, r := range results {
		text += fmt.Sprintf(", %s %d %s %t", r.code, r.revision, describeValue([]byte(r.value)), r.created)
	}
	return answer{value: text, replayed: replayed}
}

// answerInDeletion returns the number of deleted keys as the revision, and whether the deletion is
// complete as the value. The fault endReply makes the reply say that keys may be left.
func answerInDeletion(r *reply, f fault) (answer, error) {
	var piece wire.PrefixDeleted
	err := json.Unmarshal(r.body, &piece)
	if err == nil && f.Reply == endReply && piece.Deleted > 0 {
		piece.Complete = false
		r.body, err = json.Marshal(piece)
	}
	return answer{revision: piece.Deleted, value: strconv.FormatBool(piece.Complete)}, err
}
