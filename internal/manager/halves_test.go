package manager

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// shardBuckets are the places of a cluster, by shard.
type shardBuckets []store.BucketSet

func (p *shardBuckets) split(shard int, leaving store.BucketSet) {
	(*p)[shard] = (*p)[shard].Without(leaving)
	*p = append(*p, leaving)
}

// splitAll does what 'kvorum cluster split --all' does in a cluster that began with three shards.
func (p *shardBuckets) splitAll(function store.SlotFunction) {
	for shard := range len(*p) {
		table := wire.Table{ShardCount: 3, SlotFunction: function.String()}
		kv.SetBuckets(&table, *p)
		p.split(shard, halfOfBuckets(&table, wire.Shard(shard)))
	}
}

func weightsOf(keys ...string) kv.Weights {
	weights := kv.Weights{}
	for _, key := range keys {
		bucket := store.BucketOf([]byte(key))
		if weights[bucket.Slot()] == nil {
			weights[bucket.Slot()] = make([]uint64, store.BucketsPerSlot)
		}
		weights[bucket.Slot()][bucket.NumberInSlot()]++
	}
	return weights
}

func weightIn(buckets store.BucketSet, weights kv.Weights) (sum uint64) {
	for bucket := range buckets.All {
		sum += weights.Of(bucket)
	}
	return sum
}

// ending draws one of some texts, each with its frequency.
func ending(random *rand.Rand, frequencies string) string {
	var all []string
	for item := range strings.FieldsSeq(frequencies) {
		var n int
		var text string
		_, _ = fmt.Sscanf(item, "%d:%s", &n, &text)
		all = append(all, slices.Repeat([]string{text}, n)...)
	}
	return all[random.IntN(len(all))]
}

func TestLargestOfTwelveShardsHasAtMost17Percent(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	word := func() (text string) {
		for range 2 + random.IntN(7) {
			text += string(rune('a' + random.IntN(26)))
		}
		return text
	}
	for name, key := range map[string]func(n int) string{
		"user:N:profile": func(n int) string { return fmt.Sprintf("user:%d:profile", n) },
		"order:N":        func(n int) string { return fmt.Sprint("order:", n) },
		"UUIDs": func(int) string {
			return fmt.Sprintf("%08x-%04x-4%03x-a%03x-%012x",
				random.Uint32(), random.IntN(1<<16), random.IntN(1<<12), random.IntN(1<<12), random.Int64N(1<<48))
		},
		// the endings of an English dictionary, and of the files of a Go installation
		"words": func(int) string {
			return word() + ending(random, "49:s 8:d 7:e 7:g 5:y 4:n 4:t 4:r 2:l 2:a 1:c 1:h 1:m 1:k 1:o")
		},
		"paths": func(int) string {
			return "/" + word() + "/" + word() + ending(random, "56:.go 14:.txt 6:.s 5:.json 4:.h 3:.md 2:.c 2:.py")
		},
	} {
		keys := make([]string, 10_000)
		for n := range keys {
			keys[n] = key(n)
		}
		weights, shards := weightsOf(keys...), shardBuckets(store.LastByte.FirstBuckets(3))
		bySize := func(a, b store.BucketSet) int { return cmp.Compare(weightIn(a, weights), weightIn(b, weights)) }
		for len(shards) < 12 {
			largest := slices.Index(shards, slices.MaxFunc(shards, bySize))
			leaving, problem := halfOfWeight(shards[largest], weights)
			if problem != "" {
				t.Fatalf("%s: %s", name, problem)
			}
			shards.split(largest, leaving)
		}
		percent := 100 * float64(weightIn(slices.MaxFunc(shards, bySize), weights)) / float64(len(keys))
		if t.Logf("%s: the largest shard has %.1f %%", name, percent); percent > 17 || !store.CoversAllBuckets(shards) {
			t.Errorf("%s: the shards are %v", name, shards)
		}
	}
}

func TestSlotIsDividedOnlyIfThatIsNeededAndHelps(t *testing.T) {
	many := func(last string, n int) (keys []string) {
		for i := range n {
			keys = append(keys, fmt.Sprint(i, last))
		}
		return keys
	}
	for name, test := range map[string]struct {
		keys    []string
		divides bool
		problem string
	}{
		"whole slots are enough": {slices.Concat(many("a", 500), many("b", 300), many("c", 210)), false, ""},
		"one slot":               {many("a", 1000), true, ""},
		"three equal slots":      {slices.Concat(many("a", 500), many("b", 500), many("c", 500)), true, ""},
		"two hot keys":           {slices.Repeat([]string{"hot-a", "hotter-a"}, 500), true, ""},
		"one hot key": {
			append(many("a", 100), slices.Repeat([]string{"hot-a"}, 900)...), false, `90 % of it is in bucket`,
		},
		"nothing": {nil, false, "nothing to divide"},
	} {
		weights := weightsOf(test.keys...)
		leaving, problem := halfOfWeight(store.AllBuckets(), weights)
		if !strings.Contains(problem, test.problem) || (problem == "") != (test.problem == "") {
			t.Errorf("%s: the problem is %q", name, problem)
		}
		fraction := float64(weightIn(leaving, weights)) / float64(len(test.keys))
		if problem == "" &&
			(fraction < evenFraction || fraction > 1-evenFraction ||
				strings.Contains(leaving.String(), ":") != test.divides) {
			t.Errorf("%s: %v leave, with a share of %.2f", name, leaving, fraction)
		}
	}
}

func TestSplitOfAllKeepsTheRuleUntilASplitByWeight(t *testing.T) {
	shards := shardBuckets(store.LastByte.FirstBuckets(3))
	shards.splitAll(store.LastByte)
	shards.splitAll(store.LastByte)
	if want := store.LastByte.FirstBuckets(12); !slices.Equal(shards, want) {
		t.Errorf("the shards are %v, want %v", shards, want)
	}
	shards.split(1, store.WholeSlots('a'))
	for function, shards := range map[store.SlotFunction]shardBuckets{
		store.LastByte: shards,
		store.Hash:     store.Hash.FirstBuckets(3),
	} {
		before := slices.Clone(shards)
		shards.splitAll(function)
		for shard, owned := range before {
			for slot := range owned.Slots {
				difference := 2*shards[shard].InSlot(slot).Len() - owned.InSlot(slot).Len()
				if difference < -1 || difference > 1 {
					t.Fatalf("%v: shard %d had %v, and keeps %v", function, shard, owned, shards[shard])
				}
			}
		}
	}
}
