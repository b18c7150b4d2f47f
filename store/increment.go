package store

import "strconv"

// sum adds c.Step to the decimal number in the row. An absent row, nil, counts from 0.
func (c *Command) sum(present row) (int64, Code) {
	number := int64(0)
	if present != nil {
		var err error
		if number, err = strconv.ParseInt(string(present.value()), 10, 64); err != nil {
			return 0, NotANumber
		}
	}
	sum := number + c.Step
	if c.Step > 0 && sum < number || c.Step < 0 && sum > number {
		return 0, OutOfRange
	}
	return sum, Incremented
}

// increment executes CommandIncrement. A present row keeps its expiry.
func (m *StateMachine) increment(c *Command, r *Result, present row) {
	expires := m.state.expiryFor(c)
	if present != nil {
		r.Revision, expires = present.revision(), present.expires()
	}
	if r.Number, r.Code = c.sum(present); r.Code == Incremented {
		m.store(c, r, strconv.AppendInt(nil, r.Number, 10), expires)
		r.Code = Incremented
	}
}
