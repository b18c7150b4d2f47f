package auth

import (
	"context"

	"github.com/kvorum/kvorum/internal/kv"
)

// Wrap returns a service that checks the caller's permissions before it calls inner. The context of
// each call must come from Authenticate.
func (a *Authorizer) Wrap(inner kv.Service) kv.Service {
	if !a.Enabled() {
		return inner
	}
	return &service{auth: a, inner: inner}
}

// service deliberately does not embed the inner service. If it did, a method added to kv.Service
// would be passed through without a permission check.
type service struct {
	auth  *Authorizer
	inner kv.Service
}

func (s *service) Transact(ctx context.Context, t *kv.Transaction) (kv.TransactionReply, error) {
	if err := s.auth.checkTransaction(ctx, t); err != nil {
		return kv.TransactionReply{}, err
	}
	t.Account = accountOf(ctx)
	t.NoLocks = t.OnlyReads() && !s.auth.mayWriteAll(ctx, t.Keys())
	return s.inner.Transact(ctx, t)
}

func (s *service) DeletePrefix(ctx context.Context, prefix []byte) (uint64, error) {
	if err := s.auth.checkWrite(ctx, prefix); err != nil {
		return 0, err
	}
	return s.inner.DeletePrefix(ctx, prefix)
}

func (s *service) FindOperation(ctx context.Context, q kv.OperationQuery) (*kv.OperationRecord, error) {
	if err := s.auth.Check(ctx, Any); err != nil {
		return nil, err
	}
	return s.inner.FindOperation(ctx, q)
}

func (s *service) Scan(ctx context.Context, query kv.ScanQuery) (kv.Listing, error) {
	if err := s.auth.CheckRead(ctx, query.Prefix); err != nil {
		return nil, err
	}
	query.NoHold = query.Snapshot && s.auth.Check(ctx, ReadAll) != nil // the same permission as for a backup
	return s.inner.Scan(ctx, query)
}

// Watch returns a watch that ends when the caller's token is revoked.
func (s *service) Watch(ctx context.Context, query kv.WatchQuery) (kv.Watch, error) {
	ctx, end := s.auth.WhileValid(ctx) // register before the check, so that no revocation is missed
	watch := revocableWatch{end: end}
	err := s.auth.CheckRead(ctx, query.Keys().Start)
	if err == nil {
		watch.Watch, err = s.inner.Watch(ctx, query)
	}
	if err != nil {
		end()
		return nil, err
	}
	return watch, nil
}

type revocableWatch struct {
	kv.Watch
	end func() // releases the context from WhileValid
}

func (w revocableWatch) Close() {
	w.Watch.Close()
	w.end()
}

func (s *service) Do(ctx context.Context, req *kv.Request) (kv.Reply, error) {
	if err := s.auth.CheckRequest(ctx, req); err != nil {
		return kv.Reply{}, err
	}
	req.Account = accountOf(ctx)
	return s.inner.Do(ctx, req)
}

// Batch checks each operation separately, so a forbidden operation does not fail the others. The
// whole batch is refused only if the caller has no permissions at all or its token is no longer
// valid.
func (s *service) Batch(ctx context.Context, items []kv.BatchItem, o kv.BatchOptions) (kv.Results, error) {
	if err := s.auth.Check(ctx, Any); err != nil {
		return nil, err
	}
	account := accountOf(ctx)
	for i := range items {
		items[i].Request.Account = account
		if items[i].Err == nil {
			items[i].Err = s.auth.CheckRequest(ctx, &items[i].Request)
		}
	}
	return s.inner.Batch(ctx, items, o)
}
