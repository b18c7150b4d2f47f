package faultfs

import "testing"

func TestUnsyncedNameBelowARemovedDirectory(t *testing.T) {
	v, err := openVolume(t.TempDir())
	check(t, err)
	create := func(parent *inode, name string, directory bool) *inode {
		n, err := v.create(parent, name, directory, 0o700, 0, 0)
		check(t, err)
		return n
	}
	outer := create(v.root, "outer", true)
	inner := create(outer, "inner", true)
	check(t, v.makeDirectoryDurable(outer, v.lastName))
	create(inner, "file", false)
	check(t, v.remove(inner, "file", false))
	check(t, v.remove(outer, "inner", true))
	check(t, v.remove(v.root, "outer", true))
	check(t, v.makeDirectoryDurable(v.root, v.lastName))
	check(t, v.shutdown())
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
