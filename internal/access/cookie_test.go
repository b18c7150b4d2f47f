package access

import (
	"strings"
	"testing"
	"time"
)

func TestOnlySignedAndFreshCookiesAreAccepted(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	cookie := Cookie{"reader", now.Add(CookieLifetime)}
	value := NewCookieSigner([]string{"old"}).Sign(cookie)
	for name, test := range map[string]struct {
		keys  []string
		value string
		at    time.Time
		want  bool
	}{
		"fresh":               {[]string{"old"}, value, now, true},
		"second secret":       {[]string{"new", "old"}, value, now, true},
		"other secret":        {[]string{"new"}, value, now, false},
		"expired":             {[]string{"old"}, value, cookie.Expires, false},
		"from the far future": {[]string{"old"}, value, now.Add(-time.Hour), false},
		"other token":         {[]string{"old"}, strings.TrimPrefix(value, "reader"), now, false},
		"later end":           {[]string{"old"}, strings.Replace(value, "1800.", "1801.", 1), now, false},
	} {
		got, valid := NewCookieSigner(test.keys).Check(test.value, test.at)
		if valid != test.want || (valid && got != cookie) {
			t.Errorf("%s: %v, %t", name, got, valid)
		}
	}
}

func FuzzCookie(f *testing.F) {
	now, signer := time.Unix(1_800_000_000, 0), NewCookieSigner([]string{"key"})
	signed := signer.Sign(Cookie{"reader", now.Add(time.Minute)})
	f.Add(signed)
	f.Add(".1800000060.")
	f.Fuzz(func(t *testing.T, value string) {
		if _, valid := signer.Check(value, now); valid != (value == signed) {
			t.Errorf("%q: %t", value, valid)
		}
	})
}
