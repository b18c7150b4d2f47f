package overlap

import (
	"maps"
	"strings"
	"testing"
)

func TestFeaturesMeetOnlyAtTheSameTimeOnTheSameShard(t *testing.T) {
	got := Count([]Period{
		{Lock, 0, 18, 30}, {Split, 0, 10, 20}, {Lock, 0, 5, 12}, {Lock, 0, 11, 13},
		{Watch, 1, 0, 100}, {Backup, 0, 31, 40}, {Expiry, 0, 40, 40}, {Pause, 0, 15, 14},
	})
	if want := (Table{"lock + split": 2, "backup + expiry": 1}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestZerosAreNamed(t *testing.T) {
	table := Table{}
	for _, pair := range table.Missing() {
		table[pair] = 1500
	}
	table.Add(Table{"read + write": 500})
	delete(table, "lock + split")
	delete(table, "split + watch")
	var text strings.Builder
	table.Print(&text)
	for _, want := range []string{"\nread           2k read\n", "\n2 of ", " never met\nsplit:         lock, watch\n"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("no %q in\n%s", want, &text)
		}
	}
}
