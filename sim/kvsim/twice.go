package kvsim

import (
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

type twiceCmd struct {
	Second string `enum:"same,wazero,interpreter" default:"same" help:"What runs the nodes the second time: the same engine, wazero's compiler, or wazero's interpreter, which is slow (default ${default})."`
	many   `embed:""`
}

// twiceResult is the last line of output.
type twiceResult struct {
	From      uint64           `json:"from"`
	To        uint64           `json:"to"`
	Second    string           `json:"second"` // same, wazero or interpreter
	Different []lab.Difference `json:"different"`
	Wall      float64          `json:"wall_seconds"`
	FirstRuns lab.Summary      `json:"first_runs"`
	Verdict   sim.Verdict      `json:"verdict"`
}

// Run runs each seed twice and reports whether the runs were the same.
func (c *twiceCmd) Run(p *program) error {
	campaign, err := c.campaign()
	if err != nil {
		return err
	}
	first, err := p.lab()
	if err != nil {
		return err
	}
	defer first.Close()
	second := first
	result := twiceResult{From: campaign.From, To: campaign.To, Second: c.Second, Different: []lab.Difference{}, Verdict: sim.Good}
	if c.Second == "wazero" && p.engine == nil {
		return cli.Usagef("--second wazero: this kvsim always uses wazero; build the one with Wasmtime: make kvsim")
	}
	if c.Second != "same" {
		config, _ := p.labConfig() // it has worked for the first lab
		config.Engine, config.Interpreter = vm.NewWazero, c.Second == "interpreter"
		if second, err = lab.New(p.ctx, config); err != nil {
			return err
		}
		defer second.Close()
	}
	progress, stop := p.progress(2*campaign.Size(), "runs")
	campaign.Done = func(*schedule.Schedule, *sim.Result) bool {
		progress.Add(1)
		return true
	}
	began := time.Now()
	different, results, err := first.Twice(p.ctx, campaign, second)
	stop()
	result.FirstRuns = lab.Summarize(results, time.Since(began))
	printSummary(p.stderr, result.FirstRuns)
	result.FirstRuns.Verdict = "" // it could contradict the exit code
	result.Different, result.Wall = append(result.Different, different...), time.Since(began).Seconds()
	if err != nil { // interrupted, or no space for a trace
		result.Verdict = sim.Undecided
		p.say("%v", err)
	}
	if len(different) > 0 {
		result.Verdict = sim.Failed
	}
	for _, d := range different {
		p.say("seed %d: the %s differs: %s", d.Seed, d.What, d.First)
	}
	return p.finish(result)
}
