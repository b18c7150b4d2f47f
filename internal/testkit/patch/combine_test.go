package patch

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const counterProgram = `package main

const start = 10

type counter struct {
	n int
}

func (c *counter) add(_ string, steps ...int) (sum int) {
	c.n += steps[0]
	return c.n
}

func main() { print((&counter{n: start}).add("", 1, 2)) }
`

func edited(oldAndNew ...string) []Change {
	return []Change{
		{Name: "main.go", Before: counterProgram, After: strings.NewReplacer(oldAndNew...).Replace(counterProgram)},
	}
}

func TestCombinedProgramHasTheActivePatches(t *testing.T) {
	var c Combination
	for name, changes := range map[string][]Change{
		"body":   edited("+=", "-="),
		"import": edited("package main", "package main\nimport \"slices\"", "steps[0]", "slices.Max(steps)"),
		"field":  edited("n int", "n int\nother int", "return c.n", "return c.other"),
		"main":   edited("func main() {", "func sign() { print(\"+\") }\nfunc main() { sign();"),
	} {
		if err := c.Add(name, changes); err != nil {
			t.Fatal(name, err)
		}
	}
	for want, changes := range map[string][]Change{
		"declaration of start": edited("= 10", "= 20"),
		"adds init":            edited("func main", "func init() { print(0) }\nfunc main"),
		"adds counter.String":  edited("func main", "func (counter) String() string { return `` }\nfunc main"),
		"counter.other, too":   edited("n int", "n int\nother bool"),
	} {
		if err := c.Add("refused", changes); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if body, main := c.Functions("body"), c.Functions("main"); len(body) != 1 || len(main) != 1 ||
		body[0] == main[0] || !slices.Equal(body, c.Functions("field")) {
		t.Errorf("the patches change the functions %q, %q and %q", body, main, c.Functions("field"))
	}
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, []byte(c.Changes()[0].After), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-o", file+".exe", file).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, want := range map[string]string{
		"":          "11",
		"refused":   "11",
		"body":      "9",
		"import":    "12",
		"field":     "0",
		"main":      "+11",
		"main body": "+9",
	} {
		program := exec.Command(file + ".exe")
		program.Env = []string{Switch(strings.Fields(name)...)}
		if out, err := program.CombinedOutput(); string(out) != want {
			t.Errorf("with %q: %s (%v), want %s", name, out, err, want)
		}
	}
}
