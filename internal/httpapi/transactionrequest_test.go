package httpapi

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// FuzzTransaction: a body is refused as not applied, or it is within the limits, and Keys has all
// keys that it names. Only those are locked.
func FuzzTransaction(f *testing.F) {
	const maxValue = 16
	for _, body := range []string{
		`{"compare":[{"key":"a","revision":7},{"key":"b","absent":true},{"key_base64":"/w==","value":"1"}],` +
			`"then":[{"op":"put","key":"a","value":"1","ttl_ms":5}]}`,
		`{"compare":[{"key":"c","present":true}],"then":[{"op":"increment","key":"a","by":-2}],"else":[{"op":"get",` +
			`"key":"a"},{"op":"delete","key":"b"}]}`,
		`{"compare":[{"key":"a","greater":0},{"key":"b","less":9}],"then":[{"op":"increment","key":"a",` +
			`"min":0,"max":5}]}`,
		`{"then":[{"op":"expiry","key":"a","ttl_ms":1},{"op":"get","key":"a"}]}`,
		`{"then":[{"op":"put","key":"a","value":"1","if_absent":true}]}`,
		`{"then":[{"op":"restore","key":"a","value":"1","revision":1,"base_revision":1}]}`,
		`{"compare":[null],"then":[null]}`,
		`null`,
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		held := budget.New(1 << 30).Holder()
		defer held.Close()
		txn, err := readTransaction(httptest.NewRecorder(),
			httptest.NewRequest(http.MethodPost, "/v1/txn", bytes.NewReader(body)), maxValue, held)
		if err != nil {
			if wire.AsError(err).Outcome() != wire.NotApplied {
				t.Fatalf("refused with %v", err)
			}
			return
		}
		var keys [][]byte
		for _, c := range txn.Compare {
			keys = append(keys, c.Key)
		}
		for _, op := range slices.Concat(txn.Then, txn.Else) {
			if op.Operation == kv.Restore || op.Condition != store.Always || len(op.Value) > maxValue || op.TTL < 0 ||
				op.TTL > wire.MaxTTL {
				t.Fatalf("%+v was accepted", op)
			}
			keys = append(keys, op.Key)
		}
		for _, key := range keys {
			if len(key) == 0 || len(key) > wire.MaxKeyBytes ||
				!slices.ContainsFunc(txn.Keys(), func(k []byte) bool { return bytes.Equal(k, key) }) {
				t.Fatalf("key %q is invalid, or not among %q", key, txn.Keys())
			}
		}
		if len(keys) == 0 || len(keys) > wire.MaxTransactionKeys {
			t.Fatalf("%d keys", len(keys))
		}
	})
}
