package build

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/wasmbuild/wasm"
	"github.com/kvorum/kvorum/sim/internal/coverage"
)

// Module is the import path of the project.
const Module = "github.com/kvorum/kvorum"

// instrument returns an overlay that adds coverage counters to the server and the Go client, and
// the counters' blocks by file. Every build is instrumented, so that a seed gives the same run
// whether it runs alone or in a campaign.
func (c Config) instrument(ctx context.Context) (map[string]string, map[string][]coverage.Block, error) {
	files, err := wasm.Files(ctx, c.sources(), node, Module+"/client/...")
	if err != nil {
		return nil, nil, err
	}
	root, err := filepath.Abs(c.Root)
	if err != nil {
		return nil, nil, err
	}
	overlay, blocks := map[string]string{}, map[string][]coverage.Block{}
	maps.Copy(overlay, c.Overlay)
	for name := range files {
		file, isOurs := strings.CutPrefix(name, Module+"/")
		if !isOurs || !strings.HasSuffix(file, ".go") || strings.HasPrefix(file, "sim/") {
			continue
		}
		original := filepath.Join(root, file)
		changed, list, err := c.instrumentFile(name, cmp.Or(c.Overlay[original], original))
		if err != nil {
			return nil, nil, fmt.Errorf("add coverage counters: %w", err)
		}
		if len(list) > 0 {
			overlay[original], blocks[name] = changed, list
		}
	}
	return overlay, blocks, nil
}

// instrumentFile returns the path of a copy with counters.
func (c Config) instrumentFile(name, path string) (string, []coverage.Block, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return "", nil, err
	}
	text, blocks, err := coverage.Instrument(name, string(source))
	if err != nil {
		return "", nil, err
	}
	work, err := c.work()
	if err != nil {
		return "", nil, err
	}
	sum := sha256.Sum256([]byte(text))
	changed := filepath.Join(work, "covered", fmt.Sprintf("%x-%s", sum[:8], filepath.Base(name)))
	return changed, blocks, writeOnce(changed, text)
}
