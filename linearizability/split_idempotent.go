package linearizability

import (
	"slices"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// mergeIdempotent merges all operations with the same idempotency key into one write. That write
// took effect at most once, between the first call and the first reply. All replies must be the
// same.
func (p *part) mergeIdempotent() {
	byIdempotencyKey := map[string][]Operation{}
	var order []string
	var kept []Operation
	for _, o := range p.history {
		key := o.Input.IdempotencyKey
		if key == "" {
			kept = append(kept, o)
			continue
		}
		if byIdempotencyKey[key] == nil {
			order = append(order, key)
		}
		byIdempotencyKey[key] = append(byIdempotencyKey[key], o)
	}
	for _, key := range order {
		kept = append(kept, p.merge(byIdempotencyKey[key])...)
	}
	p.history = kept
}

// merge merges the attempts with one idempotency key into one write. If their replies contradict
// each other, it records a violation and returns the attempts unchanged.
func (p *part) merge(attempts []Operation) []Operation {
	var first *Operation // the attempt whose reply arrived first
	for i := range attempts {
		if o := &attempts[i]; o.Output.Result != "" && (first == nil || o.Return < first.Return) {
			first = o
		}
	}
	if first == nil {
		return mergeWithoutReply(attempts)
	}
	write := *first
	for i := range attempts {
		o := &attempts[i]
		same := o.Kind == write.Kind && o.Input == write.Input
		if o.Output.Result != "" {
			switch {
			case !same:
				p.found.add("two different writes were executed under the idempotency key %s: %s and %s",
					format.Quote(write.Input.IdempotencyKey), first, o)
				return attempts
			case !sameReply(&write, o):
				p.found.add("two different replies under the idempotency key %s: %s and %s",
					format.Quote(write.Input.IdempotencyKey), first, o)
				return attempts
			}
			// not every reply to a delete has the revision
			write.Output.Revision = max(write.Output.Revision, o.Output.Revision)
		}
		if same { // a different write without a reply was never executed, because the idempotency key was in use
			write.Call = min(write.Call, o.Call)
		}
	}
	return []Operation{write}
}

// mergeWithoutReply merges equal attempts, none of which has a reply. If different writes used the
// same idempotency key, it is not known which one was executed, so all of them are kept.
func mergeWithoutReply(attempts []Operation) (merged []Operation) {
	for _, o := range attempts {
		i := slices.IndexFunc(merged, func(m Operation) bool { return m.Kind == o.Kind && m.Input == o.Input })
		if i < 0 {
			merged = append(merged, o)
			continue
		}
		merged[i].Call = min(merged[i].Call, o.Call)
	}
	return merged
}

func sameReply(a, b *Operation) bool {
	noRevision := a.Kind == Delete && a.Output.Result == OK && (a.Output.Revision == 0 || b.Output.Revision == 0)
	return a.Output.Result == b.Output.Result && (noRevision || a.Output.Revision == b.Output.Revision)
}
