package store

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestBucketOfAKey(t *testing.T) {
	// the check value of CRC-32C is e3069283
	if p := BucketOf([]byte("123456789")); p.Slot() != '9' || p.NumberInSlot() != 0x83 {
		t.Errorf("slot %d, bucket %d", p.Slot(), p.NumberInSlot())
	}
}

// Sets that begin and end at a few places show their errors at these and their neighbours.
func TestBucketSetAgainstPredicates(t *testing.T) {
	edges := []Bucket{
		0, 1, 2, 254, 255, 256, 257, 300, 511, 512, 513, 767, 768, BucketCount - 257, BucketCount - 256,
		BucketCount - 2, BucketCount - 1,
	}
	draw := func(t *rapid.T) (set BucketSet, has func(Bucket) bool) {
		var ranges [][2]Bucket
		for range rapid.IntRange(0, 4).Draw(t, "ranges") {
			a, b := pick(t, "from", edges...), pick(t, "to", edges...)
			set, ranges = set.Union(BucketRange(min(a, b), max(a, b))), append(ranges, [2]Bucket{min(a, b), max(a, b)})
		}
		return set, func(p Bucket) bool {
			return slices.ContainsFunc(ranges, func(r [2]Bucket) bool { return r[0] <= p && p <= r[1] })
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		a, inA := draw(t)
		b, inB := draw(t)
		both, onlyA := a.Intersection(b), a.Without(b)
		for _, edge := range edges {
			for _, p := range []Bucket{edge - 1, edge, edge + 1} {
				if a.Has(p) != inA(p) || both.Has(p) != (inA(p) && inB(p)) || onlyA.Has(p) != (inA(p) && !inB(p)) {
					t.Fatalf("place %d in %v and %v", p, a, b)
				}
			}
		}
		read, err := ParseBucketSet(onlyA.String())
		if read != onlyA || !onlyA.isValid() || both.Union(onlyA) != a || len(slices.Collect(a.All)) != a.Len() {
			t.Fatalf("%v without %v is %v, and is read as %v (%v)", a, b, onlyA, read, err)
		}
	})
}

func FuzzParseBucketSet(f *testing.F) {
	for _, text := range []string{
		"", "3,9-11,101:0-127", "0-255:7", "4,3", "1:9,1:3", "1-2:3,2:5", "256", "1:", "5-4", ",",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		set, err := ParseBucketSet(text)
		if err != nil {
			return
		}
		if again, err := ParseBucketSet(set.String()); !set.isValid() || again != set {
			t.Errorf("%q is read as %v, and that as %v (%v)", text, set, again, err)
		}
	})
}

func TestTextOfBuckets(t *testing.T) {
	if got := WholeSlots(3, 9, 10, 11).Union(bucketRange(101, 0, 127)).String(); got != "3,9-11,101:0-127" {
		t.Error(got)
	}
}

func TestViewsOfDifferentMomentsDoNotCoverAllBuckets(t *testing.T) {
	half, rest := bucketRange('a', 0, 127), AllBuckets().Without(bucketRange('a', 0, 127))
	if !CoversAllBuckets([]BucketSet{half, rest}) || CoversAllBuckets([]BucketSet{rest}) ||
		CoversAllBuckets([]BucketSet{half, AllBuckets()}) ||
		CoversAllBuckets([]BucketSet{rest, bucketRange('b', 0, 127)}) {
		t.Error("each place must be in exactly one set")
	}
}
