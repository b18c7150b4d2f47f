package kvsim

import (
	"math"
	"strconv"
	"syscall"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/results"
)

// recorded holds the flag --record. Without it, a command does not change the recorded results.
type recorded struct {
	Record bool `help:"Append the results to the data in sim/results, and generate the pages from it."`
}

// newSeeds returns a range of count seeds that follows the seeds of all recorded campaigns.
func newSeeds(count string) (from, to uint64, err error) {
	n, err := strconv.ParseUint(count, 10, 31)
	if err != nil || n == 0 {
		return 0, 0, cli.Usagef("--seeds +%s: want a number of new seeds, such as +200", count)
	}
	root, err := lab.Root()
	if err != nil {
		return 0, 0, cli.UsageError{Err: err}
	}
	from, err = results.Checkout(root).NextSeed()
	return from, from + n - 1, err
}

// recorder notes the current commit before the campaign begins. It returns a function that records
// the campaign when it has ended.
func (c *campaignCmd) recorder(p *program) (func(s lab.Summary, cpuSeconds float64) error, error) {
	if c.Record && c.Patch != "" {
		return nil, cli.Usagef("--record cannot be used with --patch: the data is about kvorum as it is")
	}
	root, err := lab.Root()
	if err != nil {
		return nil, cli.UsageError{Err: err}
	}
	origin := results.Checkout(root).Origin(p.ctx, c.options())
	return func(s lab.Summary, cpuSeconds float64) error {
		if !c.Record || s.Seeds == 0 {
			return nil
		}
		r := results.Campaign{
			Origin: origin, From: s.From, To: s.To, Virtual: math.Round(s.Virtual), CPU: math.Round(cpuSeconds),
			Verdicts: map[string]int{}, Failed: map[uint64]string{}, Coverage: s.Coverage,
		}
		for verdict, n := range s.Verdicts {
			r.Verdicts[string(verdict)] = n
		}
		for _, f := range s.Failing {
			if f.Verdict == sim.Failed {
				r.Failed[f.Seed] = f.Oracles[0]
			}
		}
		return results.Checkout(root).AddCampaign(r)
	}, nil
}

// cpuSeconds is the CPU time that this process has used so far.
func cpuSeconds() float64 {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail with these arguments
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e9
}
