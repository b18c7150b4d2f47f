package coverage

import (
	"strings"
	"testing"
)

// marked has an @ wherever a block begins.
const marked = `package p

func f(n int) int {
	@n++
	if n > 1 {
		@return 1
	}
	@switch n {
	case 0:
		@defer func() { @n-- }()
	}
	@return 0
}
`

func TestEachBlockIsCounted(t *testing.T) {
	text, blocks, err := Instrument("m/p/f.go", strings.ReplaceAll(marked, "@", ""))
	if err != nil {
		t.Fatal(err)
	}
	want := strings.TrimPrefix(marked, "package p")
	for _, number := range "012345" {
		want = strings.Replace(want, "@", "covered662e676f["+string(number)+"] = 1; ", 1)
	}
	if !strings.Contains(text, want) {
		t.Errorf("got\n%s\nwant%s", text, want)
	}
	p := Profile{
		map[string][]Block{"m/p/f.go": blocks, "m/unused/f.go": blocks},
		map[string][]byte{"m/p/f.go": {1, 1, 0, 0, 0, 0}},
	}
	if got := p.Packages(); got["m/p"] != (Count{3, 7}) || Total(got) != (Count{3, 14}) {
		t.Errorf("%v, want 3 of 7 statements in m/p and none of 7 in m/unused", got)
	}
	var profile strings.Builder
	const start = "mode: set\nm/p/f.go:4.2,5.11 2 1\nm/p/f.go:6.3,6.11 1 1\nm/p/f.go:8.2,8.11 1 0\n"
	if err := p.Write(&profile); err != nil || !strings.HasPrefix(profile.String(), start) {
		t.Errorf("%v\n%s", err, profile.String())
	}
}
