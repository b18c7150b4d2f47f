package kvsim

import (
	"github.com/kvorum/kvorum/film"
	"github.com/kvorum/kvorum/sim/lab"
)

// writeFilm writes a film beside its schedule. An error is only printed: the result of a long
// search must not be lost, and a replay makes the film again.
func (p *program) writeFilm(scheduleFile string, run *film.Run) {
	name := lab.FilmOf(scheduleFile)
	if err := run.WriteFile(name); err != nil {
		p.say("%v", err)
		return
	}
	p.say("see the film:    %s", name)
}
