package wire

import (
	"math"
	"testing"
)

func TestParseWriteID(t *testing.T) {
	for text, want := range map[string]WriteID{
		"0123456789abcdef-17-00c0ffee":                   {0x0123456789abcdef, 17, 0xc0ffee},
		"ffffffffffffffff-18446744073709551615-ffffffff": {math.MaxUint64, math.MaxUint64, math.MaxUint32},
		"0000000000000001-1-00000000":                    {1, 1, 0},
		"0000000000000000-1-00000000":                    {},
		"0000000000000001-0-00000000":                    {},
		"0000000000000001-01-00000000":                   {},
		"0000000000000001--00000000":                     {},
		"000000000000000A-1-00000000":                    {},
		"000000000000001-1-00000000":                     {},
		"0000000000000001-1-00000000-":                   {},
		"0000000000000001-18446744073709551616-00000000": {},
		"": {},
	} {
		if got, err := ParseWriteID(text); got != want || (err != nil) != want.IsZero() {
			t.Errorf("%q gives %+v, %v; want %+v", text, got, err, want)
		}
	}
}

// A write id has only one spelling.
func FuzzParseWriteID(f *testing.F) {
	f.Add("0123456789abcdef-17-00c0ffee")
	f.Fuzz(func(t *testing.T, text string) {
		if id, err := ParseWriteID(text); err == nil && (id.String() != text || !id.IsValid()) {
			t.Errorf("%q is read as %s", text, id)
		}
	})
}
