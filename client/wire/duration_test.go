package wire

import (
	"math"
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90s":                        90 * time.Second,
		"0d":                         0,
		"7d":                         168 * time.Hour,
		"1.5d":                       36 * time.Hour,
		"1d12h1ms":                   36*time.Hour + time.Millisecond,
		"-1d1h":                      -25 * time.Hour,
		"3650d":                      MaxTTL,
		"106751d23h47m16.854775807s": math.MaxInt64,
	} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%s is %s, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{
		"", "7", "d", ".d", "7days", "7 d", "1d1", "1d1d", "1h1d", "1d-1h", "1e3d", "106751d24h", "213504d", "-213504d",
	} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is taken as %s", text, got)
		}
	}
}
