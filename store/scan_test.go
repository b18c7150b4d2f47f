package store

import (
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// It compares Scan with a filter over all keys, for random prefixes, starts and limits.
func TestScanAgainstFilter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		id := identity(rapid.SampledFrom([]SlotFunction{LastByte, Hash}).Draw(t, "function"))
		m := started(t, id)
		text := rapid.StringMatching(`[ab\x00/]{0,4}`)
		all := map[string]bool{}
		var commands []Command
		for _, key := range rapid.SliceOfN(text, 0, 80).Draw(t, "keys") {
			commands = append(commands, put(key, "v"))
			all[key] = true
		}
		do(t, m, 1, commands...)
		prefix, limit := text.Draw(t, "prefix"), rapid.IntRange(1, 90).Draw(t, "limit")
		var after []byte
		if rapid.Bool().Draw(t, "has after") {
			after = []byte(text.Draw(t, "after"))
		}
		var want, got []string
		for _, key := range sorted(all) {
			if len(want) < limit && strings.HasPrefix(key, prefix) && (after == nil || key > string(after)) {
				want = append(want, key)
			}
		}
		m.View().Scan([]byte(prefix), after, func(key []byte, _ Row) bool {
			got = append(got, string(key))
			return len(got) < limit
		})
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("prefix %q after %q limit %d: got %q, want %q", prefix, after, limit, got, want)
		}
	})
}
