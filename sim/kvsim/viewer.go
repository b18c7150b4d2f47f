package kvsim

import (
	"errors"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/sim/internal/lab"
)

// writeViewer writes the trace viewer of a task beside its schedule. A patched lab returns no trace
// viewer; then the task is done again. An error is only printed: the result of a long search must
// not be lost.
func (p *program) writeViewer(l *lab.Lab, t lab.Task, scheduleFile string, run *traceviewer.Run) {
	t.Viewer = lab.ViewerOf(scheduleFile)
	var outcome lab.Outcome
	var err error
	if run != nil {
		err = run.WriteFile(t.Viewer)
	} else if outcome, err = l.Do(p.ctx, t); outcome.Crash != "" {
		err = errors.New(outcome.Crash)
	}
	if err != nil {
		p.say("no trace viewer: %v", err)
		return
	}
	p.say("trace viewer:    %s", t.Viewer)
}
