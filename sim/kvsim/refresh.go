package kvsim

import (
	"os"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/testkit/patch"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/results"
)

type refreshCmd struct {
	Directories []string `arg:"" optional:"" help:"Directories with further patches."`
}

// Run rewrites the patches that no longer apply, and the generated pages.
func (c *refreshCmd) Run(p *program) error {
	root, err := lab.Root()
	if err != nil {
		return cli.UsageError{Err: err}
	}
	list, err := readMutants(root, c.Directories)
	if err != nil {
		return err
	}
	tree, err := patch.OpenTree(p.ctx, root)
	if err != nil {
		return err
	}
	rewritten, lost := 0, 0
	for _, m := range list {
		switch text, err := tree.Refresh(m.Patch); {
		case err != nil:
			lost++
			p.say("%s: %v", m.Name, err)
		case text != m.Patch:
			rewritten++
			p.say("%s: rewritten", m.Name)
			if err := os.WriteFile(m.Path, []byte(text), 0o644); err != nil {
				return err
			}
		}
	}
	p.say("%d patches: %d rewritten, %d must be changed by hand", len(list), rewritten, lost)
	if err := results.Checkout(root).WritePages(); err != nil || lost == 0 {
		return err
	}
	return cli.ExitError{Code: exitFailed}
}
