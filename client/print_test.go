package client

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

func TestPrintedClientHasNoSecret(t *testing.T) {
	config := Config{
		Endpoints: []string{"https://secret-user:secret-password@node:1"},
		Token:     "secret-token",
		Header:    http.Header{"Cookie": {"secret-cookie"}},
	}
	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var printed strings.Builder
	invalid := Config{Endpoints: []string{"https://user:secret@node:x"}}
	for _, value := range []any{config, &config, invalid, c, struct{ kv *Client }{c}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q"} {
			fmt.Fprintf(&printed, verb+"\n", value)
		}
		slog.New(slog.NewJSONHandler(&printed, nil)).Info("", "value", value)
		slog.New(slog.NewTextHandler(&printed, nil)).Info("", "value", value)
	}
	if text := printed.String(); strings.Contains(text, "secret") || !strings.Contains(text, "https://node:1") {
		t.Error(text)
	}
}

func TestItemsAreReadable(t *testing.T) {
	for _, test := range []struct {
		item       Item
		text, json string
	}{
		{
			Item{Key: "user:a", Value: []byte("Äda"), Revision: 7, ExpiresIn: time.Minute},
			`"user:a" = "Äda" (revision 7, expires in 1m0s)`,
			`{"key":"user:a","value":"Äda","revision":7,"ttl_ms":60000}`,
		},
		{
			Item{Key: "\xff", Value: []byte{0, 0xfe}, Revision: 1},
			`"\xff" = "\x00\xfe" (revision 1)`,
			`{"key_base64":"/w==","value_base64":"AP4=","revision":1}`,
		},
		{Item{Key: "user:", IsPrefix: true}, `prefix "user:"`, `{"prefix":"user:"}`},
	} {
		encoded, err := json.Marshal(test.item)
		if text := fmt.Sprint(test.item); err != nil || text != test.text || string(encoded) != test.json {
			t.Errorf("got %s and %s: %v", text, encoded, err)
		}
		var decoded Item
		if err := json.Unmarshal(encoded, &decoded); err != nil || !reflect.DeepEqual(decoded, test.item) {
			t.Errorf("%s was decoded as %v: %v", encoded, decoded, err)
		}
	}
}

func TestErrorsHaveNoKey(t *testing.T) {
	c, err := New(Config{Endpoints: []string{"http://127.0.0.1:1"}, Retry: RetryPolicy{MaxAttempts: 1}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const key = "session:secret"
	_, ofGet := c.Get(context.Background(), key)
	_, ofPut := c.Put(context.Background(), key, nil)
	_, ofCount := c.Count(context.Background(), ListOptions{Prefix: key})
	results, _ := c.Batch(context.Background(), []Op{OpGet(key)})
	for _, err := range []error{ofGet, ofPut, ofCount, results[0].Err} {
		if err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("got the error %v", err)
		}
	}
}

func TestOperationsAndResultsKeepTheirValuesInJSON(t *testing.T) {
	got, err := json.Marshal([]any{
		Transaction{Then: []Op{OpPut("a", []byte("1"))}},
		OpGet("a"),
		Result{Key: "a", Outcome: wire.Applied, Revision: 7, value: []byte("1"), hasValue: true},
		Result{Key: "a", Outcome: wire.Unknown, Err: ErrUnknownOutcome},
	})
	const want = `[{"then":[{"op":"put","key":"a","value":"1"}]},{"op":"get","key":"a"},` +
		`{"key":"a","outcome":"applied","revision":7,"value":"1"},` +
		`{"key":"a","outcome":"unknown","error":"outcome unknown"}]`
	if string(got) != want {
		t.Errorf("got %s\nwant %s\n%v", got, want, err)
	}
}
