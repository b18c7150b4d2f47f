package workload

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
)

// MaxStale is the maximum age that clients allow in bounded reads.
const MaxStale = 2 * time.Second

// do sends o and stores the reply in o.Output.
func (w *worker) do(ctx context.Context, o *lin.Operation) (wire.Receipt, error) {
	switch o.Kind {
	case lin.Get:
		return w.get(ctx, o)
	case lin.List:
		if o.Listing.Snapshot {
			return wire.Receipt{}, w.backup(ctx, o)
		}
		return wire.Receipt{}, w.list(ctx, o)
	}
	list := retry{idempotencyKey: o.Input.IdempotencyKey}.options()
	if o.Kind == lin.Delete && o.Input.Revision != 0 {
		list = append(list, client.IfRevision(o.Input.Revision))
	}
	written, err := w.write(ctx, o, list)
	if err == nil {
		o.Output = lin.Output{Result: lin.OK, Revision: written.Revision}
	}
	return written.Receipt, err
}

func (w *worker) write(ctx context.Context, o *lin.Operation, list []client.Option) (client.Written, error) {
	c, value := w.writeClient(), []byte(o.Input.Value)
	switch o.Kind {
	case lin.CAS:
		return c.CompareAndSet(ctx, o.Key, value, o.Input.Revision, list...)
	case lin.Create:
		return c.Create(ctx, o.Key, value, list...)
	case lin.Update:
		return c.Update(ctx, o.Key, value, list...)
	case lin.Delete:
		return c.Delete(ctx, o.Key, list...)
	}
	return c.Put(ctx, o.Key, value, list...)
}

func (w *worker) get(ctx context.Context, o *lin.Operation) (wire.Receipt, error) {
	var list []client.Option
	switch wire.Consistency(o.Input.Consistency) {
	case wire.Stale:
		list = append(list, client.Consistency(wire.Stale))
	case wire.Bounded:
		list = append(list, client.MaxStale(MaxStale))
	}
	asked := w.readCondition(o.Key)
	item, err := w.client.Get(ctx, o.Key, append(list, asked.option()...)...)
	if err == nil {
		o.Output = lin.Output{Result: lin.OK, Value: string(item.Value), Revision: item.Revision}
		if asked.unmet(item.Revision) {
			w.reportUnexpected(ConditionalRead.errorf(
				"%s was answered with revision %d against its condition, revision %d",
				o, item.Revision, asked.revision))
		}
	}
	if unchanged, receipt := notModified(err); unchanged {
		o.Output = lin.Output{Result: lin.OK, Value: asked.value, Revision: asked.revision}
		return receipt, nil
	}
	return item.Receipt, err
}

// If a client knows the value of a key, one read in readIfChangedIn asks for the value only if it
// has changed, and one read in readIfSameIn only if it has not changed.
const (
	readIfChangedIn = 6
	readIfSameIn    = 12
)

// readCondition is the condition of a read on a key whose value the client knows. At most one of
// ifChanged and ifSame is set.
type readCondition struct {
	seen
	ifChanged, ifSame bool
}

// readCondition chooses a random condition, or none, for a read of the key.
func (w *worker) readCondition(key string) (c readCondition) {
	last := w.seen[key]
	if last.revision == 0 || w.optionsRandom == nil {
		return c
	}
	draw := w.optionsRandom.IntN(readIfSameIn)
	return readCondition{seen: last, ifChanged: draw < readIfSameIn/readIfChangedIn, ifSame: draw == readIfSameIn-1}
}

func (c readCondition) option() []client.Option {
	switch {
	case c.ifChanged:
		return []client.Option{client.IfChanged(c.revision)}
	case c.ifSame:
		return []client.Option{client.IfRevision(c.revision)}
	}
	return nil
}

// unmet reports whether the condition excludes a reply with a value of this revision.
func (c readCondition) unmet(revision uint64) bool {
	return (c.ifChanged && revision == c.revision) || (c.ifSame && revision != c.revision)
}

// notModified reports whether the reply says that the key has not changed.
func notModified(err error) (bool, wire.Receipt) {
	var e *client.Error
	if errors.Is(err, client.ErrNotModified) && errors.As(err, &e) {
		return true, e.Receipt
	}
	return false, wire.Receipt{}
}

func (w *worker) list(ctx context.Context, o *lin.Operation) error {
	o.Listing.Items = nil
	for item, err := range w.client.List(ctx, client.ListOptions{Prefix: o.Listing.Prefix}) {
		if err != nil {
			return err
		}
		if IsOfApplication(item.Key) {
			continue
		}
		o.Listing.Items = append(o.Listing.Items, lin.Item{
			Key:      item.Key,
			Value:    string(item.Value),
			Revision: item.Revision,
		})
	}
	o.Output.Result = lin.OK
	return nil
}

// isUnexpected reports whether err is an error that a correct server never returns to a correct
// client.
func isUnexpected(err error) bool {
	var e *client.Error
	return errors.As(err, &e) && isUnexpectedCode(e.Code)
}

func isUnexpectedCode(code wire.Code) bool {
	switch code {
	case wire.CodeInvalidRequest, wire.CodeNoSuchPath, wire.CodeMethodNotAllowed, wire.CodeKeyTooLong,
		wire.CodeValueTooLarge, wire.CodeIdempotencyMismatch, wire.CodeWriteIDReused, wire.CodeInternal:
		return true
	}
	return false
}

// recordOutcome stores the receipt and the error that the Go client returned in the operation of
// the history.
func recordOutcome(o *lin.Operation, receipt wire.Receipt, err error) {
	o.Outcome = lin.Outcome(client.OutcomeOf(err))
	var e *client.Error
	if errors.As(err, &e) {
		receipt = e.Receipt
		o.Output = lin.Output{}
		switch {
		case e.Outcome == wire.Unknown:
		case errors.Is(e, client.ErrNotFound):
			o.Output = lin.Output{Result: lin.Absent}
		case errors.Is(e, client.ErrPreconditionFailed) && e.Problem != nil:
			refusedBy(o, e.Problem.Revision)
		}
	}
	if o.Outcome != lin.Applied && o.Listing != nil {
		o.Listing.Items = nil
	}
	o.Node = receipt.Node
	if receipt.Node != "" {
		o.Receipt = &lin.Receipt{
			Shard:       uint32(receipt.Shard),
			Epoch:       receipt.Epoch,
			Term:        receipt.Term,
			Index:       receipt.Index,
			Consistency: receipt.ConsistencyHeader(),
		}
	}
}

// refusedBy records the actual revision of a key after the condition of an operation did not hold;
// 0 means that the key was absent. A history cannot contain a read with a revision but without a
// value, so such a read counts as not applied.
func refusedBy(o *lin.Operation, present uint64) {
	switch {
	case o.Kind != lin.Get:
		o.Output = lin.Output{Result: lin.PreconditionFailed, Revision: present}
	case present == 0:
		o.Output = lin.Output{Result: lin.Absent}
	default:
		o.Outcome = lin.NotApplied
	}
}
