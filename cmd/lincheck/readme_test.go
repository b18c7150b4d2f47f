package main

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"
)

// In linearizability/README.md, lines after a command are its output; "..." stands for lines that
// are left out. The time that the check took and the number of spaces can differ.
func TestOutputInREADME(t *testing.T) {
	t.Chdir("../..")
	page, err := os.ReadFile("linearizability/README.md")
	if err != nil {
		t.Fatal(err)
	}
	normal := func(line string) string {
		return regexp.MustCompile(`in [0-9.]+[mµ]?s$`).ReplaceAllString(strings.Join(strings.Fields(line), " "),
			"in TIME")
	}
	examples := strings.Split(string(page), "\n$ ./lincheck ")[1:]
	if len(examples) < 2 {
		t.Fatalf("the page has %d commands with output", len(examples))
	}
	for _, example := range examples {
		example, _, closed := strings.Cut(example, "\n```")
		if !closed {
			t.Fatalf("the output does not end: %s", example)
		}
		command, want, _ := strings.Cut(example, "\n")
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), strings.Fields(command), nil, &stdout, &stderr); code != exitViolation {
			t.Fatalf("exit code %d: %s", code, &stderr)
		}
		got := strings.Split(stdout.String(), "\n")
		for line := range strings.Lines(want) {
			if line = normal(line); line == "..." {
				continue
			}
			for len(got) > 0 && normal(got[0]) != line {
				got = got[1:]
			}
			if len(got) == 0 {
				t.Fatalf("the output has no line %q, or not in this order:\n%s", line, &stdout)
			}
		}
	}
}
