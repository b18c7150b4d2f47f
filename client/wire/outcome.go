package wire

// Outcome says whether an operation took effect. Every reply carries an outcome in the
// Kvorum-Outcome header. "not-applied" guarantees that the operation has not happened and never
// will. "unknown" guarantees nothing.
type Outcome string

const (
	// Applied: a write took effect and is durable on a majority, or a read was answered (also with
	// "absent").
	Applied Outcome = "applied"
	// NotApplied: the operation had no effect and never will have; it is safe to send it again.
	NotApplied Outcome = "not-applied"
	// Unknown: the operation may or may not take effect, now or later. To find out, look up its
	// idempotency key with GET /v1/operations/{key}, or repeat the request with the same
	// Idempotency-Key.
	Unknown Outcome = "unknown"
)

// Valid reports whether o is one of the three outcomes.
func (o Outcome) Valid() bool { return o == Applied || o == NotApplied || o == Unknown }
