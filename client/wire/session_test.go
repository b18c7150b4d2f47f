package wire

import "testing"

// TestDamagedSessionsAreRefused: every part of a token, and every token with one changed character.
func TestDamagedSessionsAreRefused(t *testing.T) {
	cluster := FingerprintOf("a")
	for _, marks := range []string{"", "1:4", "0:18446744073709551615,1:45,255:7"} {
		token := string(SealSession([]byte("before"+marks), len("before"), cluster))[len("before"):]
		if got, of, rest, err := OpenSession(token); got != marks || of != cluster || rest != "" || err != nil {
			t.Fatalf("%q: %q of %q, rest %q, %v", token, got, of, rest, err)
		}
		for i := range token {
			for what, damaged := range map[string]string{
				"cut": token[:i], "without its beginning": token[i+1:], "changed": token[:i] + string(token[i]^1) + token[i+1:],
				"one less": token[:i] + token[i+1:], "one more": token[:i] + "1" + token[i:],
			} {
				if damaged == token {
					continue
				}
				if got, _, _, err := OpenSession(damaged); err == nil {
					t.Errorf("%q %s at %d is %q, and was taken for %q", token, what, i, damaged, got)
				}
			}
		}
	}
}

func TestJoinedSessionTokensAreSeparated(t *testing.T) {
	seal := func(marks string) string { return string(SealSession([]byte(marks), 0, FingerprintOf("a"))) }
	for _, between := range []string{",", ", ", " ,\t"} {
		marks, _, rest, err := OpenSession(seal("1:4,2:5") + between + seal("3:6"))
		if marks != "1:4,2:5" || rest != seal("3:6") || err != nil {
			t.Errorf("%q: %q, rest %q, %v", between, marks, rest, err)
		}
	}
	for _, end := range []string{",", " ", "x", " x", ", "} {
		if _, _, _, err := OpenSession(seal("1:4") + end); err == nil && end != " " {
			t.Errorf("a token with %q behind it was taken", end)
		}
	}
}

// TestIdempotencyKeys: each row has a header value and its key.
func TestIdempotencyKeys(t *testing.T) {
	for value, want := range map[string]string{
		"order-17": "order-17", `"order-17"`: "order-17", `"a,b"`: "a,b", `a\b`: `a\b`,
		"": "", `""`: "", `"`: "", `"a`: "", `a"`: "", `a"b`: "", "a b": "", `"a b"`: "", "a,b": "", `"a", "b"`: "", `"a\"b"`: "", "\u00f8": "", "a\x00": "",
	} {
		key, err := ParseIdempotencyKey(value)
		if (err == nil) != (want != "") || err == nil && key != want {
			t.Errorf("%q is %q, %v; want %q", value, key, err, want)
		}
		if err != nil {
			continue
		}
		if again, err := ParseIdempotencyKey(FormatIdempotencyKey(key)); again != key || err != nil {
			t.Errorf("%q was written as %q and read as %q, %v", key, FormatIdempotencyKey(key), again, err)
		}
	}
}
