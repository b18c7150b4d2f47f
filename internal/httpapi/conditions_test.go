package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// A write has exactly the condition that its headers state, or is refused.
func TestNoConditionOfAWriteIsIgnored(t *testing.T) {
	type lines = []string
	tests := []struct {
		match, noneMatch lines
		condition        store.Condition
		revision         store.Revision
		refusal          string
	}{
		{condition: store.Always},
		{match: lines{`*`}, condition: store.IfPresent},
		{noneMatch: lines{`*`}, condition: store.IfAbsent},
		{match: lines{`"12"`}, condition: store.IfRevision, revision: 12},
		{match: lines{`W/"12"`}, condition: store.IfRevision, revision: kv.NoRevision},
		{match: lines{`"abc"`}, condition: store.IfRevision, revision: kv.NoRevision},
		{match: lines{`"0"`}, condition: store.IfRevision, revision: kv.NoRevision},
		{match: lines{`""`}, condition: store.IfRevision, revision: kv.NoRevision},
		{match: lines{``}, refusal: "names no tag"},
		{match: lines{`,`}, refusal: "not understood"},
		{match: lines{`12`}, refusal: "not understood"},
		{match: lines{`"12`}, refusal: "not understood"},
		{match: lines{`"12" "13"`}, refusal: "not understood"},
		{match: lines{`*, "12"`}, refusal: "not understood"},
		{match: lines{`"12", "13"`}, refusal: "list of tags"},
		{match: lines{`"12", *`}, refusal: "list of tags"},
		{match: lines{`"12"`, `"13"`}, refusal: "more than one"},
		{match: lines{`*`, ``}, refusal: "more than one"},
		{noneMatch: lines{`*`, `"12"`}, refusal: "more than one"},
		{match: lines{`"12"`}, noneMatch: lines{`*`}, refusal: "more than one"},
		{match: lines{``}, noneMatch: lines{`*`}, refusal: "more than one"},
		{noneMatch: lines{``}, refusal: "not *"},
		{noneMatch: lines{`"12"`}, refusal: "not *"},
		{noneMatch: lines{`*, "12"`}, refusal: "not *"},
	}
	for _, operation := range []kv.Operation{kv.Put, kv.Delete, kv.Increment, kv.SetExpiry} {
		for _, test := range tests {
			req := kv.Request{Operation: operation}
			err := parseConditions(http.Header{"If-Match": test.match, "If-None-Match": test.noneMatch}, &req)
			ok := err == nil && req.Condition == test.condition && req.Revision == test.revision
			if test.refusal != "" {
				ok = err != nil && wire.AsError(err).Code == wire.CodeInvalidRequest &&
					strings.Contains(err.Error(), test.refusal)
			}
			if !ok {
				t.Errorf("%s with If-Match %q and If-None-Match %q: condition %d, revision %d, error %v",
					operation, test.match, test.noneMatch, req.Condition, req.Revision, err)
			}
		}
	}
}
