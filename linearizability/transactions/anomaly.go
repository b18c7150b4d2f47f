package transactions

import "strings"

// Anomaly is the name of a kind of violation. Most names are those of Adya and Elle. The suffix
// -realtime marks an anomaly whose proof depends on the real-time order. Such an anomaly violates
// strict serializability, but not plain serializability.
type Anomaly string

const (
	Internal          Anomaly = "internal"
	AbortedRead       Anomaly = "G1a"
	IntermediateRead  Anomaly = "G1b"
	UnwrittenRead     Anomaly = "unwritten-read"
	DuplicateWrite    Anomaly = "duplicate-write"
	IncompatibleOrder Anomaly = "incompatible-order"
	WriteCycle        Anomaly = "G0"
	InformationCycle  Anomaly = "G1c"
	LostUpdate        Anomaly = "lost-update"
	SingleAnti        Anomaly = "G-single"
	NonadjacentAnti   Anomaly = "G-nonadjacent"
	AntiCycle         Anomaly = "G2-item"
	UnexplainedCycle  Anomaly = "cyclic"

	realTimeSuffix = "-realtime"
)

// Anomalies lists all kinds, the most basic ones first.
func Anomalies() []Anomaly {
	all := []Anomaly{Internal, AbortedRead, IntermediateRead, UnwrittenRead, DuplicateWrite, IncompatibleOrder}
	for _, suffix := range []Anomaly{"", realTimeSuffix} {
		for _, a := range []Anomaly{
			WriteCycle, InformationCycle, LostUpdate, SingleAnti, NonadjacentAnti, AntiCycle, UnexplainedCycle,
		} {
			if a != LostUpdate || suffix == "" {
				all = append(all, a+suffix)
			}
		}
	}
	return all
}

// Explain says in plain words what the anomaly is.
func (a Anomaly) Explain() string {
	base, realTime := strings.CutSuffix(string(a), realTimeSuffix)
	if realTime {
		return explainRealTime(Anomaly(base))
	}
	switch a {
	case Internal:
		return "A transaction contradicts itself: it did not see its own write, or read a key twice with " +
			"different results."
	case AbortedRead:
		return "A transaction read a value whose transaction was not applied."
	case IntermediateRead:
		return "A transaction read a value that its writer replaced before it ended, " +
			"so nobody else should have seen it."
	case UnwrittenRead:
		return "A transaction read a value that nobody wrote."
	case DuplicateWrite:
		return "One write took effect twice, or two writes got the same revision."
	case IncompatibleOrder:
		return "What was read from a key contradicts itself: no order of its writes explains it."
	case WriteCycle:
		return "Transactions replaced each other's writes: each one wrote both before and after the other."
	case InformationCycle:
		return "Transactions read each other's writes: each one must come before the other."
	case LostUpdate:
		return "Two transactions read the same version of a key, and both replaced it. One of the two changes is lost."
	case SingleAnti:
		return "A transaction saw some effects of another one, but not all of them."
	case NonadjacentAnti:
		return "Readers disagree about which of two writes came first."
	case AntiCycle:
		return "Each transaction read what the next one then replaced, so none of them can be the first (write skew)."
	}
	return "Transactions depend on each other in a circle, so none of them can be the first."
}

func explainRealTime(base Anomaly) string {
	switch base {
	case WriteCycle:
		return "A write was placed before another one that had already ended when it began."
	case InformationCycle:
		return "A transaction read a value from the future: its writer began only after the read had ended."
	case SingleAnti:
		return "A read was stale: it missed a write that had ended before the read began."
	}
	return "The transactions have an order that explains what they read, but it contradicts real time: " +
		"one that had ended would have to come after one that began later."
}
