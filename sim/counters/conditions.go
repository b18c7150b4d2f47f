package counters

// IfTrue returns the condition, and sets the counter if it is true.
func IfTrue(counter *byte, condition bool) bool {
	if condition {
		*counter = 1
	}
	return condition
}

// IfFalse returns the condition, and sets the counter if it is false.
func IfFalse(counter *byte, condition bool) bool { return !IfTrue(counter, !condition) }

// Always returns the condition, and sets the counter.
func Always(counter *byte, condition bool) bool {
	*counter = 1
	return condition
}
