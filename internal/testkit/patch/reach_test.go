package patch

import (
	"regexp"
	"strings"
	"testing"
)

func TestCounterIsSetWhereAPatchBeginsToAct(t *testing.T) {
	noise := regexp.MustCompile(`patchcounters\.|&reached\w+\[0\], |/\*.*?\*/`)
	mark := regexp.MustCompile(`reached\w+\[0\] = 1; `)
	file := func(body string) string { return "package p\nfunc f() {start(); " + body + "}\n" }
	for _, c := range [][]string{ // the original, its marks, and patches
		{"a(); b(); c()", "a(); @b(); c()", "a(); c()"},
		{"a(); b()", "a(); @b()", "a(); b(); c()"},
		{"if x { a() } else { b() }; c()", "if x { a() } else { @b() }; @c()", "if x { a() } else { d() }; d()"},
		{"go func() { a() }()", "go func() { @a() }()", "go func() {}()"},
		{"select { case <-x: }", "select { case <-x:@ }", "select { case <-x: a() }"},
		{"switch n { case 1: a() }", "@switch n { case 1: a() }", "switch n { case 2: a() }"},
		{"switch { case x(): a() }", "switch { case IfTrue(x()): a() }", "switch { case x() && y(): a() }"},
		{"if x { a() }; b()", "if IfTrue(x) { a() }; b()", "b()"},
		{"if sync() { a() }; b()", "@if sync() { a() }; b()", "b()"},
		{"if sync() {}", "if Always(sync()) {}", "if false && sync() {}"},
		{"if x && y {}", "if x && IfFalse(y) {}", "if x {}"},
		{"if x || <-y {}", "if x || Always(<-y) {}", "if x {}"},
		{"if x && n < 1 {}", "if x && Always(n < 1) {}", "if x && n < 2 {}"},
		{"if x || y {}", "if IfFalse(IfTrue(x) || IfTrue(y)) {}", "if y {}", "if x || y || z {}", "if x {}"},
	} {
		var all Combination
		for _, body := range c[2:] {
			if err := all.Add(body, []Change{{Name: "p.go", Before: file(c[0]), After: file(body)}}); err != nil {
				t.Fatal(err)
			}
		}
		got := mark.ReplaceAllString(noise.ReplaceAllString(all.Changes()[0].After, ""), "@")
		if !strings.Contains(got, "\nstart(); "+c[1]+"}") {
			t.Errorf("want %s in\n%s", c[1], got)
		}
	}
}
