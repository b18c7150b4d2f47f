package kv

import "testing"

func TestSessionIsParsedAndPrinted(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "0:1": "0:1", "2:5,0:1": "0:1,2:5", "1:3,1:9,1:4": "1:9", " 1:3 , 2:4 ": "1:3,2:4", "4294967295:18446744073709551615": "4294967295:18446744073709551615",
	} {
		s, err := ParseSession(text)
		if err != nil || s.String() != want {
			t.Errorf("%q is %q (%v), want %q", text, s, err, want)
		}
	}
	for _, text := range []string{"x", "1", "1:", ":1", "1:2:3", "1:2,", "-1:2", "4294967296:1", "1:18446744073709551616", "1;2", string(make([]byte, maxSessionBytes+1))} {
		if s, err := ParseSession(text); err == nil {
			t.Errorf("%.20q was taken for %v", text, s)
		}
	}
}

func TestSessionsAreValues(t *testing.T) {
	a := Session(nil).With(1, 10).With(0, 5)
	b, c := a.With(1, 11), a.With(2, 3)
	if a.String() != "0:5,1:10" || b.String() != "0:5,1:11" || c.String() != "0:5,1:10,2:3" || a.With(1, 9).String() != a.String() {
		t.Fatalf("%v, %v, %v", a, b, c)
	}
	if merged := b.Merge(c); merged.String() != "0:5,1:11,2:3" || merged.Index(7) != 0 || merged.Index(2) != 3 {
		t.Fatalf("merged to %v", merged)
	}
}

func FuzzSession(f *testing.F) {
	for _, text := range []string{"", "0:1", "2:5,0:1", "1:3,1:9", "x:y", ",,,"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParseSession(text)
		if err != nil {
			return
		}
		again, err := ParseSession(s.String())
		if err != nil || again.String() != s.String() {
			t.Fatalf("%q -> %q -> %q (%v)", text, s, again, err)
		}
		for i := 1; i < len(s); i++ {
			if s[i-1].Shard >= s[i].Shard {
				t.Fatalf("%q gives unsorted %v", text, s)
			}
		}
	})
}
