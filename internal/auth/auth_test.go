package auth

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// fakeStore is a Store in memory.
type fakeStore struct {
	mu      sync.Mutex
	tokens  []wire.Token
	version uint64
	changed chan struct{}

	noLeader, noMajority atomic.Bool
}

func (s *fakeStore) Tokens() ([]wire.Token, uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tokens, s.version
}

func (s *fakeStore) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

func (s *fakeStore) Confirm(context.Context) error {
	if s.noLeader.Load() {
		return errors.New("no leader")
	}
	return nil
}

func (s *fakeStore) Compare(context.Context) bool                 { return !s.noMajority.Load() }
func (s *fakeStore) Add(_ context.Context, t wire.Token) error    { return s.replace(t.ID, t) }
func (s *fakeStore) Remove(_ context.Context, t wire.Token) error { return s.replace(t.ID) }

func (s *fakeStore) replace(id string, with ...wire.Token) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tokens = append(slices.DeleteFunc(slices.Clone(s.tokens), func(t wire.Token) bool { return t.ID == id }), with...)
	close(s.changed)
	s.version, s.changed = s.version+1, make(chan struct{})
	return nil
}

// fixture has the token "app", which may read "r:" and write "w:".
type fixture struct {
	*Authorizer
	t          *testing.T
	cluster    *fakeStore
	admin, app Credentials
}

// withFixture runs a test in virtual time.
func withFixture(t *testing.T, cfg Config, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{
			t:       t,
			cluster: &fakeStore{changed: make(chan struct{})},
			admin:   bearer(access.NewSecret().AdminToken()),
		}
		cfg.AdminTokens = []string{f.admin.Token}
		f.Authorizer = New(cfg, f.cluster, slog.New(slog.DiscardHandler))
		created, err := f.CreateToken(f.as(f.admin), wire.CreateToken{
			Name:        "app",
			Permissions: wire.Permissions{Read: []string{"r:"}, Write: []string{"w:"}},
		})
		f.want(err, "")
		f.app = bearer(created.Secret)
		f.wantOf(f.app, wire.CodeNotReady) // the stored tokens may be old
		go f.Run(t.Context())
		synctest.Wait()
		test(f)
	})
}

func bearer(token string) Credentials { return Credentials{Token: token, HasToken: true} }

func (f *fixture) as(sent Credentials) context.Context {
	f.t.Helper()
	ctx, err := f.Authenticate(f.t.Context(), sent)
	f.want(err, "")
	return ctx
}

func (f *fixture) want(err error, code wire.Code) {
	f.t.Helper()
	if (err == nil) != (code == "") || (err != nil && wire.AsError(err).Code != code) {
		f.t.Errorf("got %v, want %q", err, code)
	}
}

func (f *fixture) wantOf(sent Credentials, code wire.Code) {
	f.t.Helper()
	_, err := f.Authenticate(f.t.Context(), sent)
	f.want(err, code)
}

// TestEachMethodOfTheServiceChecksItsCaller also covers methods that are added later. The inner
// service is nil, so a call that reaches it panics.
func TestEachMethodOfTheServiceChecksItsCaller(t *testing.T) {
	withFixture(t, Config{Anonymous: wire.Permissions{Admin: true}}, func(f *fixture) {
		service := reflect.ValueOf(f.Wrap(nil))
		for i := range service.NumMethod() {
			method, in := service.Method(i), []reflect.Value{reflect.ValueOf(f.t.Context())}
			for len(in) < method.Type().NumIn() {
				arg := reflect.Zero(method.Type().In(len(in)))
				if arg.Kind() == reflect.Pointer {
					arg = reflect.New(arg.Type().Elem())
				}
				in = append(in, arg)
			}
			out := method.Call(in)
			err, _ := out[len(out)-1].Interface().(error)
			f.want(err, wire.CodeUnauthorized)
		}
	})
}

func TestTransactionNeedsThePermissionOfEachOperation(t *testing.T) {
	withFixture(t, Config{}, func(f *fixture) {
		ctx, compare := f.as(f.app), []store.Comparison{{Key: []byte("r:1")}}
		put := func(key string) []kv.Request { return []kv.Request{{Operation: kv.Put, Key: []byte(key)}} }
		f.want(f.checkTransaction(ctx, &kv.Transaction{Compare: compare, Then: put("w:1")}), "")
		f.want(f.checkTransaction(ctx, &kv.Transaction{Compare: compare, Then: put("r:1")}), wire.CodeForbidden)
		f.want(f.checkTransaction(ctx, &kv.Transaction{Then: put("w:1"), Else: put("r:1")}), wire.CodeForbidden)
	})
}

// waitingWrites is a service that notes whether the last request could make writes wait.
type waitingWrites struct {
	kv.Service
	mayWait bool
}

func (s *waitingWrites) Scan(_ context.Context, query kv.ScanQuery) (kv.Listing, error) {
	s.mayWait = !query.NoHold
	return nil, nil
}

func (s *waitingWrites) Transact(_ context.Context, t *kv.Transaction) (kv.TransactionReply, error) {
	s.mayWait = !t.NoLocks
	return kv.TransactionReply{}, nil
}

func TestReadersCannotMakeWritesWait(t *testing.T) {
	withFixture(t, Config{Anonymous: wire.Permissions{Read: []string{""}}}, func(f *fixture) {
		inner := new(waitingWrites)
		service := f.Wrap(inner)
		get := func(key string) kv.Request { return kv.Request{Operation: kv.Get, Key: []byte(key)} }
		for name, test := range map[string]struct {
			caller           Credentials
			key              string
			mayHold, mayLock bool
		}{
			"reader of a prefix": {f.app, "r:1", false, false},
			"writer of a prefix": {f.app, "w:1", false, true},
			"reader of all keys": {Credentials{}, "r:1", true, false},
			"administrator":      {f.admin, "r:1", true, true},
		} {
			ctx, keys := f.as(test.caller), store.Selection{Prefix: []byte(test.key)}
			_, err := service.Scan(ctx, kv.ScanQuery{Selection: keys, Snapshot: true})
			if err != nil || inner.mayWait != test.mayHold {
				t.Errorf("%s: a snapshot listing may hold writes: %t (%v)", name, inner.mayWait, err)
			}
			_, err = service.Transact(ctx, &kv.Transaction{
				Then: []kv.Request{get("w:0")},
				Else: []kv.Request{get(test.key)},
			})
			if err != nil || inner.mayWait != test.mayLock {
				t.Errorf("%s: a transaction of gets may lock: %t (%v)", name, inner.mayWait, err)
			}
		}
	})
}

func TestRevocationEndsRequestsAndStreams(t *testing.T) {
	withFixture(t, Config{}, func(f *fixture) {
		request := f.as(f.app)
		watch, end := f.WhileValid(request)
		defer end()
		_, endOther := f.WhileValid(request)
		endOther()
		f.want(f.Check(request, Any), "")
		_, err := f.RevokeToken(f.as(f.admin), "app")
		f.want(err, "")
		f.want(f.Check(request, Any), wire.CodeUnauthorized)
		synctest.Wait()
		f.want(context.Cause(watch), wire.CodeUnauthorized)
	})
}

// Under the strict rule the tokens may have been revoked. They are not called so: the client should
// go on at another node.
func TestCutOffNodeRefusesTokensOnlyIfStrict(t *testing.T) {
	for strict, want := range map[bool]wire.Code{false: "", true: wire.CodeNotReady} {
		withFixture(t, Config{StrictRevocation: strict}, func(f *fixture) {
			watch, end := f.WhileValid(f.as(f.app))
			defer end()
			f.cluster.noLeader.Store(true)
			time.Sleep(maxUnconfirmed - time.Second)
			f.wantOf(f.app, "")
			f.wantOf(bearer(f.app.Token+"x"), wire.CodeUnauthorized)
			f.cluster.noMajority.Store(true)
			time.Sleep(2 * confirmInterval)
			f.wantOf(f.app, want)
			f.want(context.Cause(watch), want)
			f.wantOf(f.admin, "")
			f.wantOf(bearer("perhaps new"), wire.CodeNotReady)
		})
	}
}
