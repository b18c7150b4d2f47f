package wasm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/internal/atomicfile"
)

// Build compiles the main package (a path as for go build, such as ./cmd/kvorum) to the file
// output. If nothing has changed since the last build, it is as fast as a cached go build.
func Build(ctx context.Context, config Config, pkg, output string) error {
	output, err := filepath.Abs(output)
	if err != nil {
		return fmt.Errorf("wasm build: %w", err)
	}
	return run(ctx, config, "build", "-o", output, pkg)
}

// Vet vets packages for wasip1.
func Vet(ctx context.Context, config Config, packages ...string) error {
	return run(ctx, config, "vet", packages...)
}

// Files lists the source files of the packages and all their dependencies. Each file is named by
// its package's import path, a slash, and its path within the package.
func Files(ctx context.Context, config Config, packages ...string) (map[string]bool, error) {
	cmd, err := command(ctx, config, "list", append([]string{
		"-deps",
		"-json=ImportPath,GoFiles,SFiles,HFiles,EmbedFiles",
	}, packages...)...)
	if err != nil {
		return nil, err
	}
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list for wasip1: %w", withStderr(err))
	}
	files := map[string]bool{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p struct {
			ImportPath                          string
			GoFiles, SFiles, HFiles, EmbedFiles []string
		}
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list for wasip1: %w", err)
		}
		for _, name := range slices.Concat(p.GoFiles, p.SFiles, p.HFiles, p.EmbedFiles) {
			files[p.ImportPath+"/"+name] = true
		}
	}
	return files, nil
}

func run(ctx context.Context, config Config, verb string, args ...string) error {
	cmd, err := command(ctx, config, verb, args...)
	if err != nil {
		return err
	}
	if said, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go %s for wasip1: %w\n%s", verb, err, bytes.TrimSpace(said))
	}
	return nil
}

// command returns a go command for wasip1 that uses the patches, replacements and overlay of
// config.
func command(ctx context.Context, config Config, verb string, args ...string) (*exec.Cmd, error) {
	c, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	replaces, err := c.prepare(ctx)
	if err != nil {
		return nil, fmt.Errorf("wasm %s: %w", verb, err)
	}
	flags, err := c.flags(ctx, replaces)
	if err != nil {
		return nil, fmt.Errorf("wasm %s: %w", verb, err)
	}
	cmd := goCommand(ctx, c.Root, slices.Concat([]string{verb, "-trimpath"}, flags, args)...)
	cmd.Env = append(cmd.Env, "GOOS=wasip1", "GOARCH=wasm")
	return cmd, nil
}

// flags writes the go.mod copy and the overlay file, and returns the flags that make the go command
// use them.
func (c Config) flags(ctx context.Context, replaces map[string]string) ([]string, error) {
	maps.Copy(replaces, c.Replaces)
	modfile, err := c.writeModfile(ctx, replaces)
	if err != nil {
		return nil, err
	}
	flags := append([]string{"-modfile=" + modfile}, c.Flags...)
	if len(c.Overlay) == 0 {
		return flags, nil
	}
	b, err := json.Marshal(map[string]any{"Replace": c.Overlay})
	if err != nil {
		return nil, err
	}
	overlay := filepath.Join(c.Work, hash(c.Overlay)+".overlay.json")
	if err := atomicfile.Write(overlay, b, 0o600); err != nil {
		return nil, err
	}
	return append(flags, "-overlay="+overlay), nil
}

// writeModfile writes a copy of go.mod with the replace lines, and a copy of go.sum beside it,
// unless they already exist. It returns the path of the go.mod copy.
func (c Config) writeModfile(ctx context.Context, replaces map[string]string) (string, error) {
	mod, err := os.ReadFile(filepath.Join(c.Root, "go.mod"))
	if err != nil {
		return "", err
	}
	sum, err := os.ReadFile(filepath.Join(c.Root, "go.sum"))
	if err != nil {
		return "", err
	}
	base := filepath.Join(c.Work, hash(string(mod), string(sum), replaces))
	if _, err := os.Stat(base + ".mod"); err == nil {
		return base + ".mod", nil
	}
	if err := atomicfile.Write(base+".sum", sum, 0o600); err != nil {
		return "", err
	}
	draft, err := os.CreateTemp(c.Work, "making-*.mod")
	if err != nil {
		return "", err
	}
	defer os.Remove(draft.Name())
	_, err = draft.Write(mod)
	if err := errorsFirst(err, draft.Close()); err != nil {
		return "", err
	}
	args := []string{"mod", "edit", "-fmt"}
	for _, path := range slices.Sorted(maps.Keys(replaces)) {
		args = append(args, "-replace="+path+"="+replaces[path])
	}
	if _, err := goCommand(ctx, c.Root, append(args, draft.Name())...).Output(); err != nil {
		return "", fmt.Errorf("add replace lines: %w", withStderr(err))
	}
	// Rename the .mod file last, because its existence means that both files are complete.
	return base + ".mod", os.Rename(draft.Name(), base+".mod")
}

func errorsFirst(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// Config says what to build and with which changes. The zero value of each field but Root is a sane
// default.
type Config struct {
	Root string // directory of the module's go.mod
	// Work is the directory for patched copies. Concurrent builds may share it. The default is
	// kvorum/wasmbuild in the user's cache directory.
	Work     string
	Patches  []Patch           // applied in addition to LogPatches
	Replaces map[string]string // maps additional modules to the absolute directories that replace them
	// Overlay maps source files to the absolute paths of their replacements. It does not work for
	// files in the module cache.
	Overlay map[string]string
	Flags   []string // further flags of go build and go vet
}

func (c Config) withDefaults() (Config, error) {
	if c.Root == "" {
		return c, errors.New("wasm build: Root is empty")
	}
	root, err := filepath.Abs(c.Root)
	if err != nil {
		return c, fmt.Errorf("wasm build: %w", err)
	}
	c.Root = root
	if c.Work == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return c, fmt.Errorf("wasm build: no cache directory, give one by --work: %w", err)
		}
		c.Work = filepath.Join(cache, "kvorum", "wasmbuild")
	}
	if c.Work, err = filepath.Abs(c.Work); err != nil {
		return c, fmt.Errorf("wasm build: %w", err)
	}
	return c, nil
}

// Native runs "go verb args" for this host, with the patches and the overlay of config, but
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
