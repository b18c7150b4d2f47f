package replica

import (
	"bytes"
	"context"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// writeChecked carries out a write whose condition the machine cannot check, such as "at one of
// these revisions". It reads the key, evaluates the condition, and writes if the key is still at
// the same revision. Otherwise it tries again with the revision that the machine reports. Each
// further round means that another client has written.
func (r *Replica) writeChecked(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	if !r.Leads() {
		return kv.Reply{}, r.notLeading()
	}
	view, read, err := r.readUnexpired(ctx, controller.ReadOptions{Consistency: wire.Linearizable}, func(key []byte) bool { return bytes.Equal(key, req.Key) }, req.Key)
	if err != nil {
		return kv.Reply{}, err
	}
	if err := r.readable(view, req.Key); err != nil {
		return kv.Reply{}, err
	}
	row, _ := view.Get(req.Key)
	present, receipt := row.Revision, r.readReceipt(view, read)
	for ctx.Err() == nil {
		if !req.Conditions.Hold(present) {
			return kv.Reply{Code: wire.CodePreconditionFailed, Outcome: wire.NotApplied,
				Detail: req.UnmetCondition(present), Revision: present, Receipt: receipt}, nil
		}
		exact := *req
		exact.Condition, exact.Revision = store.IfRevision, present
		if present == 0 {
			exact.Condition = store.IfAbsent
		}
		applied, err := r.controller.Propose(ctx, exact.Command())
		if err != nil {
			return kv.Reply{}, err
		}
		if applied.Result.Code != store.PreconditionFailed {
			return r.answerWrite(req, applied)
		}
		present, receipt = applied.Result.Revision, r.writeReceipt(applied)
	}
	return kv.Reply{}, wire.Errorf(wire.CodeOverloaded, "others changed the key again and again while the condition was checked, and nothing was written: try again")
}
