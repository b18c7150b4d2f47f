package command

import (
	"errors"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/jepsen-lite/internal/growth"
)

func TestExitCodeOfMeasurements(t *testing.T) {
	good := measured{Change: "a", Figures: []growth.Figure{{Name: "wrong", Correctness: true}}}
	slow := measured{Change: "b", Figures: []growth.Figure{{Name: "pause", Value: 3, Unit: "s", Bar: 1}}}
	wrong := measured{Change: "c", Figures: []growth.Figure{{Name: "wrong", Value: 1, Correctness: true}}}
	broken := measured{Change: "d", Error: "no cluster"}
	for _, test := range []struct {
		rows []measured
		want int
	}{
		{[]measured{good, slow}, exitLinearizable},
		{[]measured{good, broken}, exitUndecided},
		{[]measured{broken, wrong}, exitViolation},
	} {
		var exit cli.ExitError
		if errors.As(exitOfRows(test.rows), &exit); exit.Code != test.want {
			t.Errorf("%+v: exit code %d, want %d", test.rows, exit.Code, test.want)
		}
	}
	var table strings.Builder
	if err := writeTable(&table, []measured{good, slow, broken}); err != nil {
		t.Fatal(err)
	}
	text := table.String()
	if strings.Count(text, "MISSED") != 1 || strings.Count(text, "FAILED") != 1 ||
		!strings.Contains(text, "at most 1 s") {
		t.Errorf("%s", text)
	}
}

func TestUnknownMeasurementIsRefused(t *testing.T) {
	var said strings.Builder
	code := run(t.Context(), []string{"grow", "--only", "nothing"}, &said, &said)
	if code != exitUsage || !strings.Contains(said.String(), "there are split, nodes") {
		t.Errorf("exit code %d: %s", code, &said)
	}
}
