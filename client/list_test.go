//go:build go1.25

package client

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

func TestListAfterABrokenReply(t *testing.T) {
	const complete, more = `{"complete":true,"count":2}`, `{"complete":true,"count":2,"cursor":"x"}`
	page := func(keys, end string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
			for key := range strings.SplitSeq(keys, "") {
				_, _ = io.WriteString(w, `{"key":"`+key+`","value":"","revision":1}`+"\n")
			}
			_, _ = io.WriteString(w, end)
		}
	}
	for name, test := range map[string]struct {
		options       ListOptions
		first, second http.HandlerFunc
		want          string
		err           error
	}{
		"reverse goes on":      {ListOptions{Reverse: true}, page("cb", ""), page("dcba", complete), "cba", nil},
		"snapshot begins anew": {ListOptions{Snapshot: true}, page("ab", ""), page("bc", complete), "bc", nil},
		"snapshot takes no cursor": {
			ListOptions{Snapshot: true},
			page("a", `{"complete":false,"count":1,"cursor":"x"}`),
			page("bc", complete),
			"bc",
			nil,
		},
		"snapshot up to its limit": {ListOptions{Snapshot: true, Limit: 2}, page("", ""), page("ab", more), "ab", nil},
		"snapshot is too large":    {ListOptions{Snapshot: true}, page("", ""), page("ab", more), "", ErrTooLarge},
	} {
		c, _ := serve(t, nil, test.first, test.second)
		var got string
		var failure error
		for item, err := range c.List(testContext(t), test.options) {
			got, failure = got+item.Key, err
		}
		if got != test.want || !errors.Is(failure, test.err) {
			t.Errorf("%s: %q, %v", name, got, failure)
		}
	}
}
