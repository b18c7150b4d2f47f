package cluster

import (
	"path/filepath"
	"testing"
)

// TestDirectoryMayBeNamedFromHere checks that HAProxy's socket and the nodes' data get absolute
// paths even if the directory is a relative path.
func TestDirectoryMayBeNamedFromHere(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("HAPROXY", "true") // any program, because it is not started
	c, err := New(Options{Dir: "here"})
	if err != nil {
		t.Fatal(err)
	}
	h, err := c.NewHAProxy(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if h.Socket != filepath.Join(dir, "here", "haproxy", "admin.sock") || !filepath.IsAbs(c.Nodes[0].Data) {
		t.Errorf("socket %s, data %s", h.Socket, c.Nodes[0].Data)
	}
}
