package wire

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"
)

// ParseDuration reads what time.ParseDuration reads. The text may also begin with a number of days
// of 24 hours: 7d, 1.5d, 1d12h. The longest duration is about 292 years.
func ParseDuration(text string) (time.Duration, error) {
	days, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		return time.ParseDuration(text)
	}
	asHours, errDays := time.ParseDuration(days + "h")
	// Parse the whole text with "d" replaced by "h", so that the time package checks its syntax.
	// This counts one hour of each day; the other 23 hours are added below.
	withRest, errRest := time.ParseDuration(days + "h" + rest)
	const otherHours = 23
	if cmp.Or(errDays, errRest) != nil || strings.Trim(days, "+-.0123456789") != "" ||
		asHours.Abs() > (math.MaxInt64-withRest.Abs())/otherHours {
		return 0, fmt.Errorf("invalid duration %q", text)
	}
	return withRest + otherHours*asHours, nil
}
