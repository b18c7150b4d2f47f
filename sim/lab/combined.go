package lab

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/sim/build"
	"github.com/kvorum/kvorum/sim/machine"
	"github.com/kvorum/kvorum/sim/patch"
)

// NewCombined is like New, with many patches in one program. None of them is active: see With.
// patches are unified diffs by name. leftOut says why some need a program of their own.
func NewCombined(ctx context.Context, c Config, patches map[string][]byte) (l *Lab, leftOut map[string]error, err error) {
	tree, err := patch.OpenTree(ctx, c.Build.Root)
	if err != nil {
		return nil, nil, err
	}
	var all patch.Combination
	leftOut = map[string]error{}
	for _, name := range slices.Sorted(maps.Keys(patches)) {
		changes, err := changesIn(tree, patches[name])
		if err == nil {
			err = all.Add(name, changes)
		}
		if err != nil {
			leftOut[name] = err
		}
	}
	if c.Build, err = changedBuild(ctx, c.Build, all.Changes()); err != nil {
		return nil, nil, err
	}
	built, err := build.All(ctx, c.Build)
	if err != nil {
		return nil, nil, fmt.Errorf("the combined patches do not build: %w", err)
	}
	l, err = load(ctx, c, built)
	return l, leftOut, err
}

// With returns a lab of NewCombined in which one patch is active. Close only the original.
func (l *Lab) With(name string) *Lab {
	variable := patch.SwitchVariable + "=" + name
	return &Lab{programs: l.programs, env: []string{variable}, counters: machine.Counters{}}
}
