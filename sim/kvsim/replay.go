package kvsim

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/lab"
)

type replayCmd struct {
	Path string `arg:"" help:"Folder of a run, or a schedule file."`
	Out  string `placeholder:"DIR" help:"Folder for the new run. Default: PATH-replay beside the folder of a run; for another schedule file, kvsim-NAME-replay in the current folder."`
	patched
}

// Run repeats a run and reports whether it was the same.
func (c *replayCmd) Run(p *program) error {
	s, err := lab.ReadSchedule(c.Path)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	if c.Out == "" {
		c.Out = replayFolder(c.Path)
	}
	before, err := c.madeWith(p, c.Path, s)
	if err != nil {
		return err
	}
	after, err := p.one(s, c.Out, c.patched)
	if err != nil {
		return err
	}
	if before != nil && after.Trace != "" { // a simulator that has crashed leaves no trace
		same := before.Trace == after.Trace && before.Memory == after.Memory
		after.Same = &same
		switch {
		case same:
			p.say("the same run, bit for bit")
		case before.Programs != after.Programs:
			p.say("not the same run: the program has changed since then")
		default:
			p.say("not the same run, although the program is the same: the schedule was edited, the simulator has changed, or it is not deterministic (to find out where two runs of a seed differ: %s twice --seeds %d)", p.name, s.Seed)
			after.Verdict, after.Why = sim.Failed, "the same program gave another run"
		}
	}
	return p.finish(after)
}

// replayFolder is the default folder for a replay: beside the folder of the run, or in the current
// folder for a schedule file that is kept elsewhere.
func replayFolder(path string) string {
	if filepath.Base(path) == lab.ScheduleFile { // in a run's folder
		path = filepath.Dir(path)
	}
	if info, err := os.Stat(path); err == nil && !info.IsDir() {
		// git ignores names that begin with kvsim-
		return "kvsim-" + strings.TrimSuffix(filepath.Base(path), ".json") + "-replay"
	}
	return filepath.Clean(path) + "-replay"
}
