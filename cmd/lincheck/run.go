package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/linearizability/transactions"
)

// Exit codes, as described in the help.
const (
	exitLinearizable = 0
	exitViolation    = 1
	// exitUsage also stands for a file that can't be read, and for a linearizable history whose
	// report can't be written.
	exitUsage     = cli.ExitUsage
	exitUndecided = 3 // also if the two methods contradict each other
)

const description = `Check whether a recorded history of a key-value store is linearizable,
or strictly serializable if it has transactions.

    lincheck history.jsonl
    lincheck --commits commits.jsonl --report out/ history.jsonl
    lincheck jepsen/store/latest/history.edn

linearizability/README.md describes the formats. After an interrupt, keys that
were not checked are undecided. So is a history without an operation to check.

Exit codes:
  0  linearizable, or strictly serializable
  1  violation
  2  wrong usage, a file that can't be read, or a report that can't be written
     (a violation stays 1, undecided stays 3)
  3  undecided: the check reached its time or memory limit, or had nothing to
     check; or error: the two methods contradict each other, so one has a bug
"go run" exits with 1 instead of 2 or 3; a program built with "go build" does not.`

// check holds the command-line arguments, which kong parses.
type check struct {
	Model   string        `enum:",register,kvorum" default:"" placeholder:"register|kvorum" help:"A key is a plain register, or one with revisions as in kvorum. Default: from the file, else kvorum; register for histories of Jepsen."`
	Format  string        `enum:",jsonl,edn" default:"" placeholder:"jsonl|edn" help:"Format of FILE. Default: edn if its name ends in .edn, else jsonl, which includes Jepsen's JSON."`
	Commits string        `placeholder:"FILE" help:"The complete commit log of the store: replay it, too."`
	Report  string        `placeholder:"DIR" help:"Write index.html, viewer.html and report.txt into this directory. It must be new, empty or from an earlier report."`
	Timeout time.Duration `default:"5m" help:"Time limit of the whole check; keys without a verdict by then are undecided. 0: no limit."`
	Memory  int64         `default:"1024" placeholder:"MiB" help:"Memory limit of the search (default 1024)."`
	Workers int           `placeholder:"N" help:"Keys checked at once. Default: one for each CPU."`
	File    string        `arg:"" help:"The history; - is standard input."`
}

// run implements main without depending on the process, and returns the exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	c, err := parse(args, stdout, stderr)
	if err != nil {
		return cli.Report(stderr, "lincheck", "lincheck", err)
	}
	verdict, err := c.run(ctx, stdin, stdout, stderr)
	if err != nil {
		fmt.Fprintln(stderr, "lincheck:", err)
		if verdict == "" || verdict == linearizability.Linearizable {
			return exitUsage
		}
	}
	return exitCode(verdict)
}

func parse(args []string, stdout, stderr io.Writer) (*check, error) {
	c := new(check)
	parser, err := cli.NewParser(c, "lincheck", description, stdout, stderr)
	if err != nil {
		return nil, err
	}
	if _, err := cli.Parse(parser, args); err != nil {
		return nil, err
	}
	return c, c.validate()
}

func (c *check) validate() error {
	switch {
	case c.edn() && c.Model == string(linearizability.Kvorum):
		return cli.Usagef("a history in EDN has no revisions: its model is register")
	case c.Timeout < 0:
		return cli.Usagef("--timeout %s is negative", c.Timeout)
	case c.Memory <= 0 || c.Memory > 1<<40:
		return cli.Usagef("--memory %d is out of range", c.Memory)
	case c.Workers < 0:
		return cli.Usagef("--workers %d is negative", c.Workers)
	}
	return nil
}

func (c *check) edn() bool {
	return c.Format == "edn" || (c.Format == "" && strings.EqualFold(filepath.Ext(c.File), ".edn"))
}

func exitCode(v linearizability.Verdict) int {
	switch v {
	case linearizability.Linearizable:
		return exitLinearizable
	case linearizability.Violation:
		return exitViolation
	}
	return exitUndecided
}

// run checks the history and writes the results. If only the writing fails, it returns both the
// verdict and an error.
func (c *check) run(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) (linearizability.Verdict, error) {
	if c.Report != "" {
		if err := checkReportDirectory(c.Report); err != nil {
			return "", err
		}
	}
	in, err := c.open(stdin)
	if err != nil {
		return "", err
	}
	defer in.Close()
	content := bufio.NewReaderSize(in, transactions.RecognizeBytes)
	beginning, _ := content.Peek(transactions.RecognizeBytes) // reading returns the error again
	jepsenJSON := linearizability.IsJepsenJSON(beginning)
	if transactions.Recognize(beginning) {
		return c.runTransactions(content, jepsenJSON, stdout)
	}
	history, err := c.read(content, jepsenJSON)
	if err != nil {
		return "", err
	}
	opt := linearizability.Options{
		Model:     history.Model,
		Timeout:   c.Timeout,
		MaxMemory: c.Memory << 20,
		Workers:   c.Workers,
	}
	if c.Commits != "" {
		if opt.Commits, err = readCommits(c.Commits, history.Model); err != nil {
			return "", err
		}
	}
	if c.Report != "" { // create the directory first, so that a failure is noticed before the long check
		if err := makeReportDirectory(c.Report); err != nil {
			return "", err
		}
	}
	bar := newProgress(stderr)
	opt.Progress = bar.update
	report := linearizability.Check(ctx, history.Operations, opt)
	bar.finish()
	report.Advice = c.advice(report)
	if report.Verdict == linearizability.Disagreement {
		fmt.Fprintln(stderr,
			"lincheck: THE TWO METHODS CONTRADICT EACH OTHER: one of them has a bug. Please report this history.")
	}
	err = report.WriteSummary(stdout)
	if c.Report != "" {
		err = errors.Join(err, c.writeReport(history, report))
	}
	return report.Verdict, err
}

func (c *check) writeReport(h linearizability.History, r linearizability.Report) error {
	if err := emptyReportDirectory(c.Report); err != nil {
		return err
	}
	r.Viewer = traceviewer.File
	return errors.Join(
		linearizability.WriteReport(c.Report, h, r),
		traceviewer.FromHistory(c.File, h, &r).WriteFile(filepath.Join(c.Report, traceviewer.File)),
	)
}

func (c *check) open(stdin io.Reader) (io.ReadCloser, error) {
	if c.File == "-" {
		return io.NopCloser(stdin), nil
	}
	if info, err := os.Stat(c.File); err == nil && info.IsDir() {
		return nil, fmt.Errorf("%s is a directory: give the file in it, such as %s",
			c.File, filepath.Join(c.File, "history.jsonl"))
	}
	return os.Open(c.File)
}

func (c *check) read(in io.Reader, jepsenJSON bool) (h linearizability.History, err error) {
	switch {
	case c.edn():
		h, err = linearizability.ReadEDN(in)
	case jepsenJSON && c.Model == string(linearizability.Kvorum):
		return h, cli.Usagef("a history of Jepsen has no revisions: its model is register")
	case jepsenJSON:
		h, err = linearizability.ReadJepsenJSON(in)
	default:
		h, err = linearizability.ReadHistory(in, linearizability.Model(c.Model))
	}
	if err != nil {
		return h, fmt.Errorf("%s: %w", c.File, err)
	}
	return h, nil
}

// readCommits reads a commit log. On success the result is never nil, because to Check a nil log
// means that there is no log, while an empty one means that nothing was committed.
func readCommits(name string, m linearizability.Model) ([]linearizability.Commit, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	commits, err := linearizability.ReadModelCommits(file, m)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if commits == nil {
		commits = []linearizability.Commit{}
	}
	return commits, nil
}
