package wasm

import (
	"bytes"
	"context"
	"fmt"
	"slices"
)

// Native runs "go verb args" for this computer, with the patches and the overlay of config, but
// without LogPatches. module is the directory of config.Root, or of a module that requires it. env
// holds further variables as NAME=value.
func Native(ctx context.Context, config Config, module string, env []string, verb string, args ...string) error {
	c, err := config.withDefaults()
	if err != nil {
		return err
	}
	replaces := map[string]string{}
	if len(c.Patches) > 0 {
		if replaces, err = c.copiesWith(ctx, c.Patches); err != nil {
			return err
		}
	}
	c.Root = module
	flags, err := c.flags(ctx, replaces)
	if err != nil {
		return err
	}
	cmd := goCommand(ctx, module, slices.Concat([]string{verb}, flags, args)...)
	cmd.Env = append(cmd.Env, env...)
	if said, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go %s: %w\n%s", verb, err, bytes.TrimSpace(said))
	}
	return nil
}
