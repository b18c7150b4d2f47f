package store

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestPlaceOfAKey(t *testing.T) {
	// the check value of CRC-32C is e3069283
	if p := PlaceOf([]byte("123456789")); p.Slot() != '9' || p.Bucket() != 0x83 {
		t.Errorf("slot %d, bucket %d", p.Slot(), p.Bucket())
	}
}

// Sets that begin and end at a few places show their errors at these and their neighbours.
func TestPlaceSetAgainstPredicates(t *testing.T) {
	edges := []Place{0, 1, 2, 254, 255, 256, 257, 300, 511, 512, 513, 767, 768, PlaceCount - 257, PlaceCount - 256, PlaceCount - 2, PlaceCount - 1}
	draw := func(t *rapid.T) (set PlaceSet, has func(Place) bool) {
		var ranges [][2]Place
		for range rapid.IntRange(0, 4).Draw(t, "ranges") {
			a, b := pick(t, "from", edges...), pick(t, "to", edges...)
			set, ranges = set.Union(PlaceRange(min(a, b), max(a, b))), append(ranges, [2]Place{min(a, b), max(a, b)})
		}
		return set, func(p Place) bool {
			return slices.ContainsFunc(ranges, func(r [2]Place) bool { return r[0] <= p && p <= r[1] })
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		a, inA := draw(t)
		b, inB := draw(t)
		both, onlyA := a.Intersection(b), a.Without(b)
		for _, edge := range edges {
			for _, p := range []Place{edge - 1, edge, edge + 1} {
				if a.Has(p) != inA(p) || both.Has(p) != (inA(p) && inB(p)) || onlyA.Has(p) != (inA(p) && !inB(p)) {
					t.Fatalf("place %d in %v and %v", p, a, b)
				}
			}
		}
		read, err := ParsePlaceSet(onlyA.String())
		if read != onlyA || !onlyA.isValid() || both.Union(onlyA) != a || len(slices.Collect(a.All)) != a.Len() {
			t.Fatalf("%v without %v is %v, and is read as %v (%v)", a, b, onlyA, read, err)
		}
	})
}

func FuzzParsePlaceSet(f *testing.F) {
	for _, text := range []string{"", "3,9-11,101:0-127", "0-255:7", "4,3", "1:9,1:3", "1-2:3,2:5", "256", "1:", "5-4", ","} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		set, err := ParsePlaceSet(text)
		if err != nil {
			return
		}
		if again, err := ParsePlaceSet(set.String()); !set.isValid() || again != set {
			t.Errorf("%q is read as %v, and that as %v (%v)", text, set, again, err)
		}
	})
}

func TestTextOfPlaces(t *testing.T) {
	if got := WholeSlots(3, 9, 10, 11).Union(buckets(101, 0, 127)).String(); got != "3,9-11,101:0-127" {
		t.Error(got)
	}
}

func TestViewsOfDifferentMomentsDoNotCoverAllPlaces(t *testing.T) {
	half, rest := buckets('a', 0, 127), AllPlaces().Without(buckets('a', 0, 127))
	if !CoversAllPlaces([]PlaceSet{half, rest}) || CoversAllPlaces([]PlaceSet{rest}) || CoversAllPlaces([]PlaceSet{half, AllPlaces()}) || CoversAllPlaces([]PlaceSet{rest, buckets('b', 0, 127)}) {
		t.Error("each place must be in exactly one set")
	}
}
