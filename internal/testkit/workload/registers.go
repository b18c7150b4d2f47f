package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/linearizability/transactions"
)

// registers are keys in different slots that several clients read and write in transactions, with
// unique values. At the end, the history of these transactions must be strictly serializable.
type registers struct {
	start time.Time

	mu      sync.Mutex
	history transactions.History
	clients int
}

const registerPrefix = applicationPrefix + "register-"

func (r *registers) run(p *application) {
	r.mu.Lock()
	number := r.clients
	r.clients++
	r.mu.Unlock()
	for n := 0; p.next(); n++ {
		request, recorded := p.nextTransaction(fmt.Sprintf("%d-%d", number, n))
		recorded.Client, recorded.Call = number, int64(time.Since(r.start))
		reply, err := sendTransaction(context.Background(), p.client, request)
		p.check(err)
		recorded.Return = int64(time.Since(r.start))
		if record(&recorded, reply, err); isApplied(recorded) {
			p.succeeded(Serialized)
		}
		r.mu.Lock()
		r.history.Transactions = append(r.history.Transactions, recorded)
		r.mu.Unlock()
	}
}

// nextTransaction generates a transaction with one to three reads and writes.
func (p *application) nextTransaction(value string) (request wire.TransactionRequest, t transactions.Transaction) {
	for _, i := range p.random.Perm(6)[:1+p.random.IntN(3)] {
		key := registerPrefix + string(rune('a'+i))
		o := transactions.Operation{Kind: transactions.Read, Key: key}
		op := wire.BatchOperation{Op: "get", Key: []byte(key)}
		if p.random.IntN(2) == 0 {
			o.Kind, o.Value = transactions.Write, value
			op.Op, op.Value = "put", []byte(value)
		}
		t.Operations, request.Then = append(t.Operations, o), append(request.Then, op)
	}
	return request, t
}

// record stores the reply in t. It records an unknown outcome without any results if the results
// are incomplete: either an earlier attempt executed the transaction, or a write has no revision
// because its shard did not confirm in time. Partial results are dropped because the checker does
// not accept results in a transaction with an unknown outcome.
func record(t *transactions.Transaction, reply wire.TransactionReply, err error) {
	switch {
	case errors.Is(err, client.ErrUnknownOutcome), err == nil && (reply.Replayed || lacksRevision(t, reply)):
		t.Outcome, t.Return = transactions.Unknown, transactions.NoReturn
		return
	case err != nil:
		t.Outcome = transactions.NotApplied
		return
	}
	t.Outcome = transactions.Applied
	for i, result := range reply.Results {
		o := &t.Operations[i]
		o.Revision = result.Revision
		if o.Kind == transactions.Read {
			o.Value, o.Absent = string(result.Value), !result.HasValue
		}
	}
}

func lacksRevision(t *transactions.Transaction, reply wire.TransactionReply) bool {
	for i, result := range reply.Results {
		if t.Operations[i].Kind == transactions.Write && result.Revision == 0 {
			return true
		}
	}
	return false
}

// check reports violations of strict serializability to broken. It returns the number of
// transactions that were checked and, if the checker reached no verdict, the reason.
func (r *registers) check(broken func(error)) (judged int, undecided string) {
	report := transactions.Check(r.history)
	if report.Verdict != transactions.Violation {
		if !slices.ContainsFunc(r.history.Transactions, isApplied) {
			return 0, "" // no transaction succeeded, which is reported as a missing Success instead
		}
		return report.Judged, strings.Join(report.Reasons, "; ")
	}
	var text strings.Builder
	if err := report.WriteSummary(&text, r.history); err != nil {
		text.WriteString(err.Error())
	}
	broken(StrictSerializability.errorf("%d transactions are not strictly serializable:\n%s",
		len(r.history.Transactions), &text))
	return report.Judged, ""
}

func isApplied(t transactions.Transaction) bool { return t.Outcome == transactions.Applied }
