package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

// grammar is a command line with one flag.
type grammar struct {
	Count int `help:"How many."`
}

func TestParseTellsHelpFromWrongUsage(t *testing.T) {
	for _, c := range []struct {
		args         string
		exit, usage  bool
		printed, err string
	}{
		{args: "--count=3"},
		{args: "--help", exit: true, printed: "How many."},
		{args: "--count=many", usage: true, err: "--count"},
	} {
		var out strings.Builder
		parser, err := NewParser(new(grammar), "counter", "Counts.", &out, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		_, err = Parse(parser, strings.Fields(c.args))
		_, exit := errors.AsType[ExitError](err)
		_, usage := errors.AsType[UsageError](err)
		if exit != c.exit || usage != c.usage || !strings.Contains(out.String(), c.printed) ||
			(usage && !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%s: %T %v, printed %q", c.args, err, err, out.String())
		}
	}
}

func TestReportGivesExitCodeAndAdvice(t *testing.T) {
	for _, c := range []struct {
		err     error
		code    int
		printed string
	}{
		{nil, 0, ""},
		{fmt.Errorf("wrapped: %w", ExitError{3}), 3, ""},
		{errors.New("no disk"), ExitUsage, "counter: no disk\n"},
		{
			Usagef("--count %d is negative", -1),
			ExitUsage,
			"counter: --count -1 is negative\nTry 'counter add --help'.\n",
		},
	} {
		var out strings.Builder
		if code := Report(&out, "counter", "counter add", c.err); code != c.code || out.String() != c.printed {
			t.Errorf("%v: code %d, printed %q", c.err, code, out.String())
		}
	}
}
