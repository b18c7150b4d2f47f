package proxysync

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// It looks up each bucket as haproxy.cfg does.
func TestRowsOfADividedSlot(t *testing.T) {
	table := tableAt(7, "n1")
	table.Divisions = []wire.Division{
		{
			Slots: []int{101},
			Parts: []wire.Part{
				{Shard: 1},
				{FirstBucket: 93, Shard: 4},
				{FirstBucket: 94, Shard: 1},
				{FirstBucket: 128, Shard: 5},
				{FirstBucket: 255, Shard: 6},
			},
		},
	}
	values := map[string]string{}
	for _, row := range rows(table, "", nil, nil) {
		key, value, _ := strings.Cut(row, " ")
		values[key] = value
	}
	if values["100"] != "s0:7" || values["101"] != "d0:7" {
		t.Errorf("the slots have the rows %q and %q", values["100"], values["101"])
	}
	for bucket := range 256 {
		got := cmp.Or(values[fmt.Sprint("d0/", bucket)], values[fmt.Sprint("d0/block", bucket/16)])
		if want := fmt.Sprint("s", table.Divisions[0].ShardOf(uint8(bucket))); got != want {
			t.Errorf("bucket %d goes to %s, want %s", bucket, got, want)
		}
	}
}
