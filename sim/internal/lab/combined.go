package lab

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/internal/testkit/patch"
	"github.com/kvorum/kvorum/sim/mutants"
)

// NewCombined is like NewPatched, with many mutants in one build. patch.Switch in Task.Env
// activates one. leftOut says, by name, why some need a build of their own.
func NewCombined(ctx context.Context, c Config, list []mutants.Mutant) (l *Lab, leftOut map[string]error, err error) {
	tree, err := patch.OpenTree(ctx, c.Build.Root)
	if err != nil {
		return nil, nil, err
	}
	var all patch.Combination
	leftOut = map[string]error{}
	for _, m := range list {
		changes, err := tree.Changes(m.Patch)
		if err != nil {
			return nil, nil, fmt.Errorf("%s (try kvsim refresh): %w", m.Name, err)
		}
		if err := all.Add(m.Name, changes); err != nil {
			leftOut[m.Name] = err
		}
	}
	if c.Build, err = changedBuild(ctx, c.Build, all.Changes()); err == nil {
		l, err = newChanged(ctx, c.Build)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("the program with all mutants: %w", err)
	}
	return l, leftOut, nil
}
