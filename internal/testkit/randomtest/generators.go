package randomtest

import (
	"math"
	"math/rand/v2"
	"time"

	"pgregory.net/rapid"
)

// Duration draws a duration between least and most, which must both be positive. Each order of
// magnitude is equally likely, so that 1 to 10 ms is drawn as often as 1 to 10 s.
func Duration(least, most time.Duration) *rapid.Generator[time.Duration] {
	return logUniform(least, most)
}

// Size is like Duration, for a number of bytes or of items.
func Size(least, most int) *rapid.Generator[int] { return logUniform(least, most) }

func logUniform[N ~int | ~int64](least, most N) *rapid.Generator[N] {
	return rapid.Map(Fraction(), func(fraction float64) N {
		return N(math.Round(float64(least) * math.Pow(float64(most)/float64(least), fraction)))
	})
}

// Fraction draws a number that is uniformly distributed in [0, 1). The generators of rapid prefer
// small numbers, which is wrong where each choice should be equally likely.
func Fraction() *rapid.Generator[float64] {
	return rapid.Custom(func(t *rapid.T) float64 {
		seeds := rapid.SliceOfN(rapid.Uint64(), 2, 2).Draw(t, "seeds")
		return rand.New(rand.NewPCG(seeds[0], seeds[1])).Float64()
	})
}
