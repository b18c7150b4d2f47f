package store

import (
	"fmt"
	"strconv"
	"strings"
)

// interval is the slots or buckets from first to last.
type interval struct{ first, last uint8 }

func wholeSlot() interval { return interval{0, BucketsPerSlot - 1} }

func (i interval) String() string {
	if i.first == i.last {
		return strconv.Itoa(int(i.first))
	}
	return fmt.Sprintf("%d-%d", i.first, i.last)
}

func parseInterval(text string) (i interval, ok bool) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, errFirst := strconv.ParseUint(from, 10, 8)
	last, errLast := strconv.ParseUint(to, 10, 8)
	return interval{uint8(first), uint8(last)}, errFirst == nil && errLast == nil && first <= last
}

// String lists the slots in ascending order. A slot that is only partly in the set is followed by a
// colon and its bucket numbers. For example, "3,9-11,101:0-127" is four whole slots and half of
// slot 101.
func (set BucketSet) String() string {
	type item struct{ slots, numbers interval }
	var items []item
	for first, last := range set.Ranges {
		slot, numbers := uint8(first.Slot()), interval{first.NumberInSlot(), last.NumberInSlot()}
		if n := len(items) - 1; n >= 0 && items[n].numbers == numbers && items[n].slots.last+1 == slot {
			items[n].slots.last = slot
		} else {
			items = append(items, item{interval{slot, slot}, numbers})
		}
	}
	texts := make([]string, len(items))
	for i, item := range items {
		if texts[i] = item.slots.String(); item.numbers != wholeSlot() {
			texts[i] += ":" + item.numbers.String()
		}
	}
	return strings.Join(texts, ",")
}

// ParseBucketSet reads what String returns.
func ParseBucketSet(text string) (BucketSet, error) {
	if text == "" {
		return "", nil
	}
	var set BucketSetBuilder
	next := 0 // the lowest bucket at which the next item may start
	for item := range strings.SplitSeq(text, ",") {
		slotText, numbersText, isPart := strings.Cut(item, ":")
		slots, ok := parseInterval(slotText)
		numbers := wholeSlot()
		if ok && isPart {
			numbers, ok = parseInterval(numbersText)
		}
		if !ok || int(Slot(slots.first).Bucket(numbers.first)) < next {
			return "", fmt.Errorf("%.40q is not in an ascending list of slots such as 3,9-11,101:0-127", item)
		}
		for s := int(slots.first); s <= int(slots.last); s++ {
			set.Add(Slot(s).Bucket(numbers.first), Slot(s).Bucket(numbers.last))
		}
		next = int(Slot(slots.last).Bucket(numbers.last)) + 1
	}
	return set.Set(), nil
}

// MarshalText implements encoding.TextMarshaler.
func (set BucketSet) MarshalText() ([]byte, error) { return []byte(set.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (set *BucketSet) UnmarshalText(text []byte) (err error) {
	*set, err = ParseBucketSet(string(text))
	return err
}
