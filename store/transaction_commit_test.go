package store

import "testing"

// TestRefusedCommitLeavesNothing: no row, no lock, no decision and no idempotency row.
func TestRefusedCommitLeavesNothing(t *testing.T) {
	const now = 1000
	primary, id := []byte("k"), TransactionID{1}
	step := func(kind CommandKind, with Transaction) Command {
		return Command{Kind: kind, Key: primary, Transaction: &with}
	}
	for name, c := range map[string]struct {
		before   Command
		deadline uint64
		want     Code
	}{
		"in time":  {put("k", "1"), now + 1, ExecutedThen},
		"too late": {put("k", "1"), now, Aborted},
		"aborted":  {step(CommandDecide, Transaction{ID: id, Decision: Abort}), now + 1, Aborted},
		"locked": {
			step(CommandPrepare, Transaction{ID: TransactionID{2}, Then: []Command{del("k")}}), now + 1, Locked,
		},
		"no number": {put("k", "x"), now + 1, NotANumber},
	} {
		m := started(t, identity(LastByte))
		do(t, m, now, c.before)
		before := m.View().Digest()
		r := do(t, m, now, step(CommandCommit, Transaction{
			ID:       id,
			Decision: ExecuteThen,
			Deadline: c.deadline,
			Then:     []Command{{Kind: CommandIncrement, Key: primary, Step: 1}},
			Keys:     [][]byte{primary},
		}).under("i"))[0]
		if hasChanged := m.View().Digest() != before; r.Code != c.want || hasChanged != r.Code.Applied() {
			t.Errorf("%s: %s, want %s; the machine has changed: %t", name, r.Code, c.want, hasChanged)
		}
		if isKept := len(m.View().Decided()) > 0; isKept != r.Code.Applied() {
			t.Errorf("%s: a decision is kept for other shards: %t", name, isKept)
		}
	}
}
