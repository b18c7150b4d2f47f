package trial

import (
	"errors"
	"path/filepath"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/faultfs"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

// dataIn is the node's data folder within its file system. It is not the root, because a test must
// notice if the folder's own name is not durable.
const dataIn = "data"

// mountDisks mounts a fault-injecting file system for the data of each node if there will be a
// disk fault. Otherwise they use normal folders, which are faster.
func (p *processes) mountDisks(c Config, data string) error {
	p.disks = map[string]*faultfs.Mount{}
	if !c.needs(nemesis.FUSE) {
		return nil
	}
	for _, n := range p.Nodes {
		m, err := faultfs.New(filepath.Join(data, n.Name), filepath.Join(data, n.Name+"-disk"))
		if err != nil {
			return errors.Join(err, p.unmountDisks())
		}
		p.disks[n.Name] = m
		n.Data = filepath.Join(m.Folder, dataIn)
		n.SetFlags("--data=" + n.Data)
	}
	return nil
}

// unmountDisks leaves the data in normal folders and updates n.Data. The nodes must have ended.
func (p *processes) unmountDisks() error {
	var errs []error
	for _, n := range p.nodes() {
		if m := p.disks[n.Name]; m != nil {
			errs = append(errs, m.Close())
			n.Data = filepath.Join(m.Durable(), dataIn)
		}
	}
	return errors.Join(errs...)
}

func (p *processes) nodes() []*cluster.Node {
	if p.Cluster == nil {
		return nil
	}
	return p.Nodes
}
