package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// filtered is the model of Scan and Count. The keys are sorted.
func filtered(keys []string, s Selection) (found []string, count uint64) {
	for _, key := range keys {
		rest, has := strings.CutPrefix(key, string(s.Prefix))
		if !has || key < string(s.Start) || (len(s.End) > 0 && key >= string(s.End)) {
			continue
		}
		if _, after, has := strings.Cut(rest, string(s.Delimiter)); has && len(s.Delimiter) > 0 {
			key = strings.TrimSuffix(key, after)
		}
		found, count = append(found, key), count+1
	}
	if s.Reverse {
		slices.Reverse(found)
	}
	return slices.Compact(found), count
}

func TestScanAgainstFilter(t *testing.T) {
	text := func(least, most int) *rapid.Generator[[]byte] {
		return rapid.SliceOfN(rapid.SampledFrom([]byte("01/\x00\xff")), least, most)
	}
	rapid.Check(t, func(t *rapid.T) {
		m := started(t, identity(rapid.SampledFrom([]SlotFunction{LastByte, Hash}).Draw(t, "function")))
		all := map[string]bool{}
		for _, key := range rapid.SliceOfN(text(1, 4), 0, 80).Draw(t, "keys") {
			all[string(key)] = true
		}
		for i := range rapid.SampledFrom([]int{0, 512}).Draw(t, "keys of a deep tree") {
			all[fmt.Sprintf("%09b.", i)] = true
		}
		keys := sorted(all)
		var commands []Command
		for _, key := range keys {
			commands = append(commands, put(key, "v"))
		}
		do(t, m, 1, commands...)
		for range 20 {
			s := Selection{
				Prefix:    text(0, 1).Draw(t, "prefix"),
				Start:     text(0, 5).Draw(t, "start"),
				End:       text(0, 5).Draw(t, "end"),
				Delimiter: text(0, 2).Draw(t, "delimiter"),
				Reverse:   rapid.Bool().Draw(t, "reverse"),
			}
			want, count := filtered(keys, s)
			if got := m.View().Count(s.Range()); got != count {
				t.Fatalf("%+v: counted %d, want %d", s, got, count)
			}
			var got []string
			for page, more := rapid.IntRange(1, 90).Draw(t, "page"), true; more && len(got) <= len(want); {
				more = false
				m.View().Scan(s, func(key []byte, _ Row) bool {
					got, s.After = append(got, string(key)), key
					more = len(got)%page == 0
					return !more
				})
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%+v: got %q, want %q", s, got, want)
			}
		}
	})
}

func TestHiddenRowsAreNotListedAndHaveChanged(t *testing.T) {
	m := started(t, identity(LastByte))
	puts := []Command{put("b/1a", "v").until(150), put("c/1a", "v").until(150), put("c/2a", "v")}
	for i := range MaxExpirations { // all that one entry removes
		puts = append(puts, put(fmt.Sprintf("a/%da", i), "v").until(100))
	}
	do(t, m, 1, puts...)
	before := m.View().Revision()
	do(t, m, 200)
	v, got := m.View(), ""
	v.Scan(Selection{Delimiter: []byte("/")}, func(key []byte, _ Row) bool {
		got += string(key)
		return true
	})
	if count := v.Count(KeyRange{start: []byte("c")}); v.Keys() != 3 || got != "c/" || count != 1 {
		t.Errorf("%d rows, listed as %q; counted %d", v.Keys(), got, count)
	}
	for prefix, want := range map[string]bool{"a/": true, "b/": true, "c/2": false} {
		if v.MayHaveChanged(Selection{Prefix: []byte(prefix)}, before) != want {
			t.Errorf("%s may have changed: want %t", prefix, want)
		}
	}
}
