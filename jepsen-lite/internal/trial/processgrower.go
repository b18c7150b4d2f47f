package trial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// processGrower implements nemesis.Grower for processes.
type processGrower struct {
	grower
	of *cluster.Cluster
}

func newProcessGrower(c *cluster.Cluster) processGrower {
	answering := func() []*cluster.Node {
		return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *cluster.Node) bool { return !n.Answers() })
	}
	return processGrower{grower{answering}, c}
}

// Routed checks nothing: processes may run without HAProxy.
func (g processGrower) Routed(context.Context) (string, error) { return "", nil }

func (g processGrower) Wipe(_ context.Context, node string) error {
	for _, n := range g.of.Nodes {
		if n.Name == node {
			return wipe(n.Data)
		}
	}
	return fmt.Errorf("there is no node %s", node)
}

// wipe deletes what is in a data folder. The folder itself may be a mounted disk.
func wipe(folder string) error {
	files, err := os.ReadDir(folder)
	for _, f := range files {
		err = errors.Join(err, os.RemoveAll(filepath.Join(folder, f.Name())))
	}
	return err
}
