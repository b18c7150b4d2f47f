package optimize

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

func TestDamagedFileIsRefused(t *testing.T) {
	for _, file := range []string{
		"", "no program", header + "\x0a", header + "\x0a\x05\x01", header + "\x0a\x02\x01\x09",
	} {
		if _, err := Program([]byte(file)); err == nil {
			t.Errorf("%q is accepted", file)
		}
	}
}

func TestConstantsAreReadAsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, math.MaxInt32).Draw(t, "n")
		r := reader{rest: appendConstant(nil, n)}
		if i := r.instruction(); !i.is(opI32Const, int64(n)) || len(r.rest) > 0 {
			t.Fatalf("got %+v, and %d bytes are left", i, len(r.rest))
		}
	})
}
