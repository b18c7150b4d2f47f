package store

import "strconv"

// Bounds are the lowest and the highest sum that an increment may store.
type Bounds struct{ Min, Max int64 }

// allow reports whether sum is within the bounds, which may be nil.
func (b *Bounds) allow(sum int64) bool { return b == nil || (b.Min <= sum && sum <= b.Max) }

// numberIn returns the decimal number in a row. An absent row, nil, counts as 0.
func numberIn(current row) (number int64, isNumber bool) {
	if current == nil {
		return 0, true
	}
	number, err := strconv.ParseInt(string(current.value()), 10, 64)
	return number, err == nil
}

// sum adds c.Step to the number in the row.
func (c *Command) sum(current row) (int64, Code) {
	number, isNumber := numberIn(current)
	if !isNumber {
		return 0, NotANumber
	}
	sum := number + c.Step
	if (c.Step > 0 && sum < number) || (c.Step < 0 && sum > number) || !c.Bounds.allow(sum) {
		return 0, OutOfRange
	}
	return sum, Incremented
}

// increment executes CommandIncrement. An existing row keeps its expiry.
func (m *StateMachine) increment(c *Command, r *Result, current row) {
	expires := m.state.expiryFor(c)
	if current != nil {
		r.Revision, expires = current.revision(), current.expires()
	}
	if r.Number, r.Code = c.sum(current); r.Code == Incremented {
		m.store(c, r, strconv.AppendInt(nil, r.Number, 10), expires)
		r.Code = Incremented
	}
}
