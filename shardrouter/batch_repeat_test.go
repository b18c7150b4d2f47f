package shardrouter

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/wire"
)

func TestOnlyOperationsInOrderAreRepeated(t *testing.T) {
	const applied, moved, unknown = wire.Code(""), wire.CodeSlotMoved, wire.CodeUnknownOutcome
	const refused = wire.CodeMisdirected
	type operation struct {
		key            string
		result         wire.Code
		idempotencyKey string
	}
	for name, test := range map[string]struct {
		operations []operation
		want       []int
	}{
		"refused at the end":                          {[]operation{{"a", applied, ""}, {"a", refused, ""}, {"b", refused, ""}}, []int{1, 2}},
		"a later operation on the key was applied":    {[]operation{{"a", refused, ""}, {"b", refused, ""}, {"a", applied, ""}}, []int{1}},
		"a later operation on the key is unknown":     {[]operation{{"a", refused, ""}, {"a", unknown, ""}}, nil},
		"the key's slot moved":                        {[]operation{{"a", applied, ""}, {"a", moved, ""}, {"a", moved, ""}}, []int{1, 2}},
		"an earlier operation is unknown":             {[]operation{{"a", unknown, ""}, {"a", refused, ""}}, []int{1}},
		"an earlier one is unknown, this is numbered": {[]operation{{"a", unknown, "k"}, {"a", refused, "k"}, {"b", refused, ""}}, []int{2}},
	} {
		var items []*httpio.BatchItem
		var results []wire.BatchResult
		for _, o := range test.operations {
			item := &httpio.BatchItem{}
			item.Request.Key, item.Request.IdempotencyKey = []byte(o.key), o.idempotencyKey
			result := wire.BatchResult{Outcome: wire.Applied}
			if o.result != applied {
				result = httpio.FailedResult(0, &wire.Error{Code: o.result})
			}
			items, results = append(items, item), append(results, result)
		}
		if got := repeatable(items, results); !slices.Equal(got, test.want) {
			t.Errorf("%s: %v are repeated, want %v", name, got, test.want)
		}
	}
}
