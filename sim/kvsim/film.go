package kvsim

import (
	"errors"

	"github.com/kvorum/kvorum/internal/testkit/film"
	"github.com/kvorum/kvorum/sim/lab"
)

// writeFilm writes the film of a task beside its schedule. A patched lab returns no film; then the
// task is done again. An error is only printed: the result of a long search must not be lost.
func (p *program) writeFilm(l *lab.Lab, t lab.Task, scheduleFile string, run *film.Run) {
	t.Film = lab.FilmOf(scheduleFile)
	var outcome lab.Outcome
	var err error
	if run != nil {
		err = run.WriteFile(t.Film)
	} else if outcome, err = l.Do(p.ctx, t); outcome.Crash != "" {
		err = errors.New(outcome.Crash)
	}
	if err != nil {
		p.say("no film: %v", err)
		return
	}
	p.say("see the film:    %s", t.Film)
}
