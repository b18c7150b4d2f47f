package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/growth"
)

type growCmd struct {
	Only        []string      `placeholder:"NAME" help:"Measure only these, comma separated, such as split,nodes. Default: all."`
	Keys        int           `default:"10000" help:"Keys in each shard at the beginning, of 100 bytes each (default ${default})."`
	Clients     int           `default:"16" help:"Clients that write and read without pause during a change (default ${default})."`
	ManyClients int           `default:"1024" help:"Clients that only put, where 12 shards are compared with one (default ${default})."`
	Baseline    time.Duration `default:"4s" help:"How long clients work before and after a change, for comparison, and how long a cluster is watched where nothing changes (default ${default})."`
	Runs        int           `default:"1" help:"Runs of each measurement; the worst counts (default ${default})."`
	Kvorum      string        `placeholder:"PATH" help:"The program to measure. Default: built from this checkout."`
	Previous    string        `placeholder:"PATH" help:"The program of the release before. Without it there is no upgrade."`
	Out         string        `default:"jepsen-lite-grow" placeholder:"DIR" help:"Directory for data and logs. One of an earlier run is replaced (default ${default})."`
}

const growMark = ".jepsen-lite-grow"

// measured is one row of the table.
type measured struct {
	Change  string          `json:"change"`
	Figures []growth.Figure `json:"figures,omitempty"`
	Error   string          `json:"error,omitempty"`
}

// Run takes the selected measurements and prints the table. A figure that misses its target (its
// "bar") is not an error, because a busy host can miss any target. A wrong reply is an error, and
// so is an operation that fails during a rolling restart or upgrade.
func (c *growCmd) Run(p *program) error {
	if err := c.check(); err != nil {
		return cli.UsageError{Err: err}
	}
	if err := testrun.NewDirectory(c.Out, growMark); err != nil {
		return err
	}
	if c.Kvorum == "" {
		p.say("building kvorum")
		var err error
		if c.Kvorum, err = cluster.Build(p.ctx, c.Out, false); err != nil {
			return err
		}
	}
	config := growth.Config{
		Program:     c.Kvorum,
		Previous:    c.Previous,
		Out:         c.Out,
		Keys:        c.Keys,
		Clients:     c.Clients,
		ManyClients: c.ManyClients,
		Baseline:    c.Baseline,
		Runs:        c.Runs,
		Say:         p.say,
	}
	var rows []measured
	for _, m := range growth.Measurements() {
		if (len(c.Only) > 0 && !slices.Contains(c.Only, m.Name)) || (m.Name == growth.Upgrade && c.Previous == "") ||
			p.ctx.Err() != nil {
			continue
		}
		p.say("%s: %s", m.Name, m.What)
		figures, err := m.Measure(p.ctx, config)
		row := measured{Change: m.What, Figures: figures}
		if err != nil {
			p.say("%v", err)
			row.Error = err.Error()
		}
		rows = append(rows, row)
	}
	if err := writeTable(p.stdout, rows); err != nil {
		return err
	}
	if err := json.NewEncoder(p.stdout).Encode(rows); err != nil {
		return err
	}
	return exitOfRows(rows)
}

func (c *growCmd) check() error {
	for _, name := range c.Only {
		if !slices.Contains(measurementNames(), name) {
			return fmt.Errorf("--only %s: there are %s", name, strings.Join(measurementNames(), ", "))
		}
	}
	if slices.Contains(c.Only, growth.Upgrade) && c.Previous == "" {
		return errors.New("--only upgrade needs --previous: make upgrade builds that program")
	}
	if c.Keys < 1 || c.Clients < 1 || c.ManyClients < 1 || c.Runs < 1 || c.Baseline < time.Second {
		return errors.New("--keys, --clients, --many-clients and --runs must be at least 1, --baseline at least 1s")
	}
	return nil
}

func measurementNames() (names []string) {
	for _, m := range growth.Measurements() {
		names = append(names, m.Name)
	}
	return names
}

// writeTable writes the rows as a human-readable table.
func writeTable(w io.Writer, rows []measured) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "CHANGE\tMEASURED\tBAR\tRESULT\t")
	for _, row := range rows {
		for _, f := range row.Figures {
			missed := ""
			if !f.Reached() {
				missed = "MISSED"
			}
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", row.Change, f.Name, f.BarText(), f, missed)
		}
		if row.Error != "" {
			fmt.Fprintf(t, "%s\t%s\t\t\tFAILED\n", row.Change, strings.ReplaceAll(row.Error, "\n", " "))
		}
	}
	return t.Flush()
}

// exitOfRows returns the error that sets the exit code: a violation if a correctness figure missed
// its target, undecided if a measurement failed, and otherwise nil.
func exitOfRows(rows []measured) error {
	for _, row := range rows {
		for _, f := range row.Figures {
			if f.Correctness && !f.Reached() {
				return cli.ExitError{Code: exitViolation}
			}
		}
	}
	for _, row := range rows {
		if row.Error != "" {
			return cli.ExitError{Code: exitUndecided}
		}
	}
	return nil
}
