//go:build integration

package main

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// example is a command of a page's console block, and the output that the page shows for it.
type example struct {
	command string
	output  []string
}

// examplesOf returns the examples of each console block.
func examplesOf(page string) (blocks [][]example) {
	for _, block := range regexp.MustCompile("(?s)```console\n(.*?)\n```").FindAllStringSubmatch(page, -1) {
		var examples []example
		for line := range strings.SplitSeq(block[1], "\n") {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				examples = append(examples, example{command: command})
			} else {
				last := &examples[len(examples)-1]
				last.output = append(last.output, line)
			}
		}
		blocks = append(blocks, examples)
	}
	return blocks
}

// checkOutput compares the lines that a page shows with what was printed. Numbers, roles and names
// of nodes may differ. "..." stands for the rest of a line, or for any lines.
func checkOutput(t *testing.T, e example, printed string) {
	t.Helper()
	got := strings.Split(strings.TrimSuffix(printed, "\n"), "\n")
	for i, want := range e.output {
		if want == "..." {
			last := e.output[i+1:]
			if len(last) > len(got)-i {
				t.Errorf("%s\nprinted %q, the page ends with %q", e.command, printed, last)
			} else if len(last) > 0 {
				checkOutput(t, example{e.command, last}, strings.Join(got[len(got)-len(last):], "\n"))
			}
			return
		}
		line := ""
		if i < len(got) {
			line = got[i]
		}
		want, open := strings.CutSuffix(want, "...")
		if (!open && comparable(line) != comparable(want)) || !strings.HasPrefix(comparable(line), comparable(want)) {
			t.Errorf("%s\nprinted %q, the page shows %q", e.command, line, want)
		}
	}
	if len(got) > max(len(e.output), 1) || (len(e.output) == 0 && printed != "") {
		t.Errorf("%s\nprinted more than the page shows:\n%s", e.command, printed)
	}
}

func comparable(line string) string {
	line = regexp.MustCompile(`\b(leader|follower)\b`).ReplaceAllString(line, "role")
	line = regexp.MustCompile(`\bnode [a-z]\b`).ReplaceAllString(line, "node x")
	line = regexp.MustCompile(`\b[0-9.]+m?s\b`).ReplaceAllString(line, "time")
	line = regexp.MustCompile(`[0-9]+`).ReplaceAllString(line, "0")
	return strings.Join(strings.Fields(line), " ")
}

// runExamples runs commands in one shell, where "kvorum" is this program, and checks their output.
func runExamples(t *testing.T, directory string, examples []example) {
	t.Helper()
	if err := os.Symlink(ownProgram(t), filepath.Join(directory, "kvorum")); err != nil {
		t.Fatal(err)
	}
	const end = "\n-- end of a command --\n"
	script := "trap 'kill -9 $(jobs -p)' EXIT\n"
	for _, e := range examples {
		script += e.command + "\nprintf '" + strings.ReplaceAll(end, "\n", `\n`) + "'\n"
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // the nodes too
	cmd.Dir = directory
	cmd.Env = append(os.Environ(), actAsProgram+"=1", "PATH="+directory+":"+os.Getenv("PATH"))
	cmd.WaitDelay = 5 * time.Second // nodes in the background have the same output
	cmd.Stderr = t.Output()
	printed, err := cmd.Output()
	outputs := strings.Split(string(printed), end)
	if len(outputs) != len(examples)+1 {
		t.Fatalf("%d of %d commands have ended: %v\n%s", len(outputs)-1, len(examples), err, printed)
	}
	for i, e := range examples {
		checkOutput(t, e, outputs[i])
	}
}

func TestQuickStartOfREADMEWorks(t *testing.T) {
	t.Parallel()
	blocks := examplesOf(readPage(t, "../../README.md"))
	if len(blocks) != 2 {
		t.Fatalf("%d console blocks, want the start of the cluster and the requests", len(blocks))
	}
	dev := startDev(t)
	dev.runExamples(t, blocks[1])
	stdout, _, _ := dev.stop()
	onlyIfSlow := regexp.MustCompile(`Still waiting:\n(  .*\n)+`)
	checkOutput(t, blocks[0][0], onlyIfSlow.ReplaceAllString(stdout, ""))
}

// runExamples runs examples that call the cluster with curl.
func (c *devCluster) runExamples(t *testing.T, examples []example) {
	t.Helper()
	for i := range examples {
		examples[i].command = strings.NewReplacer("http://127.0.0.1:8080", c.url, "curl ",
			"curl -s ").Replace(examples[i].command)
	}
	runExamples(t, t.TempDir(), examples)
}

func TestExamplesOfHTTPPageWork(t *testing.T) {
	t.Parallel()
	blocks := examplesOf(readPage(t, "../../docs/http-api.md"))
	if len(blocks) != 5 {
		t.Fatalf("%d console blocks, want five", len(blocks))
	}
	startDev(t).runExamples(t, slices.Concat(blocks...))
}

func TestExamplesOfApplicationsPageWork(t *testing.T) {
	dev := startDev(t)
	t.Setenv("KVORUM_ENDPOINT", dev.url)
	dev.runExamples(t, examplesOf(readPage(t, "../../docs/applications.md"))[0])
}

// TestExamplesOfWatchPageWork watches as the first block does, and then runs the others.
func TestExamplesOfWatchPageWork(t *testing.T) {
	blocks := examplesOf(readPage(t, "../../docs/watch-and-lock.md"))
	if len(blocks) != 3 {
		t.Fatalf("%d console blocks, want a watch, changes, and a lock", len(blocks))
	}
	dev := startDev(t)
	t.Setenv("KVORUM_ENDPOINT", dev.url)
	if _, stderr, code := kvorum(t, "", "put", "user:a", "Ada"); code != exitOK {
		t.Fatal(stderr)
	}
	watch := exec.CommandContext(t.Context(), "bash", "-c",
		"exec "+strings.ReplaceAll(blocks[0][0].command, "http://127.0.0.1:8080", dev.url))
	out, err := watch.StdoutPipe()
	if err == nil {
		err = watch.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	ids := regexp.MustCompile(`id: \S+`)
	lines := bufio.NewScanner(out)
	for i, want := range blocks[0][0].output {
		lines.Scan()
		if comparable(ids.ReplaceAllString(lines.Text(), "id")) != comparable(ids.ReplaceAllString(want, "id")) {
			t.Fatalf("line %d is %q, the page shows %q", i, lines.Text(), want)
		}
		if lines.Text() == "data: {}" {
			dev.runExamples(t, blocks[1])
		}
	}
	_ = watch.Process.Kill()
	_ = watch.Wait()
	dev.runExamples(t, blocks[2])
}

// quickerThanPerson are commands of pages that a script starts too early. A person is slower: the
// new nodes have joined by then.
var quickerThanPerson = map[string]string{
	"kvorum cluster status": `until status=$(kvorum cluster status 2>/dev/null); do sleep 0.1; done; echo "$status"`,
	"kvorum cluster rebalance": `for n in n2 n3; do until kvorum cluster status 2>&1 | grep -qw $n; do sleep 0.1; ` +
		`done; done; kvorum cluster rebalance`,
}

func TestDeploymentExampleWorks(t *testing.T) {
	t.Parallel()
	runPage(t, "../../docs/deploy.md")
}

func TestSecurityExampleWorks(t *testing.T) {
	t.Parallel()
	runPage(t, "../../docs/security.md")
}

func TestGrowingExampleWorks(t *testing.T) {
	t.Parallel()
	runPage(t, "../../docs/grow.md")
}

// runPage runs the console block of a page.
func runPage(t *testing.T, name string) {
	t.Helper()
	page := withOwnAddress(readPage(t, name))
	directory := t.TempDir()
	blocks := examplesOf(page)
	if len(blocks) != 1 {
		t.Fatalf("%d console blocks, want one", len(blocks))
	}
	for i, e := range blocks[0] {
		command, _, _ := strings.Cut(e.command, "  #")
		if patient, quicker := quickerThanPerson[strings.TrimSpace(command)]; quicker {
			blocks[0][i].command = patient
		}
	}
	runExamples(t, directory, blocks[0])
}
