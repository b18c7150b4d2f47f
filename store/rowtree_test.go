package store

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// treeTest compares a rowTree with a Go map, and older views with their content at that time.
type treeTest struct {
	tree  rowTree
	model map[string]Revision
	next  Revision
	views []treeView
}

type treeView struct {
	tree  rowTree
	model map[string]Revision
}

// The length of long keys takes two bytes. There are enough keys for three levels, and few enough
// that most are written several times.
var genTreeKey = rapid.Custom(func(t *rapid.T) string {
	key := fmt.Sprintf("%03d", rapid.IntRange(0, 700).Draw(t, "key"))
	if rapid.IntRange(0, 20).Draw(t, "long") == 0 {
		key += string(bytes.Repeat([]byte{'-'}, 200))
	}
	return key
})

func (r *treeTest) put(t testingT, key string) {
	location := r.tree.locate([]byte(key))
	old, present := r.model[key]
	if (*location != nil) != present || (present && (*location).revision() != old) {
		t.Fatalf("the place of %q holds %v, want revision %d", key, *location, old)
	}
	r.next++
	*location = newRow([]byte(key), []byte("value"), r.next, 1, 2, 0)
	r.model[key] = r.next
}

func (r *treeTest) delete(t testingT, key string) {
	old, present := r.model[key]
	row := r.tree.delete([]byte(key))
	if (row != nil) != present || (present && row.revision() != old) {
		t.Fatalf("delete of %q gave %v, want revision %d", key, row, old)
	}
	delete(r.model, key)
}

func (r *treeTest) view() {
	if len(r.views) == 5 {
		r.views = r.views[1:]
	}
	r.views = append(r.views, treeView{r.tree.freeze(), maps.Clone(r.model)})
}

func (r *treeTest) check(t testingT) {
	checkTree(t, &r.tree, r.model)
	for i := range r.views {
		checkTree(t, &r.views[i].tree, r.views[i].model)
	}
}

// checkTree compares all content of a tree with the model, and checks its structure.
func checkTree(t testingT, tree *rowTree, model map[string]Revision) {
	t.Helper()
	keys := slices.Sorted(maps.Keys(model))
	i := 0
	tree.scan(func(r row) bool {
		if i == len(keys) || string(r.key()) != keys[i] || r.revision() != model[keys[i]] ||
			string(r.value()) != "value" {
			t.Fatalf("row %d is %q, revision %d", i, r.key(), r.revision())
		}
		i++
		return true
	})
	if i != len(keys) || tree.Len() != i {
		t.Fatalf("%d rows, Len says %d, want %d", i, tree.Len(), len(keys))
	}
	for _, key := range keys {
		if r := tree.get([]byte(key)); r == nil || r.revision() != model[key] {
			t.Fatalf("get %q: %v", key, r)
		}
	}
	if tree.get([]byte("4")) != nil || tree.get([]byte("~")) != nil {
		t.Fatalf("get of an absent key")
	}
	if last := tree.last(); (last == nil) != (i == 0) || (i > 0 && string(last.key()) != keys[i-1]) {
		t.Fatalf("last is %v", last)
	}
	if tree.root != nil {
		checkNode(t, tree.root, tree.generation)
	}
}

// checkNode returns the depth of the subtree, which must be the same everywhere. It reports nodes
// that are empty, too full, or newer than the tree, and references that should have been cleared.
func checkNode(t testingT, n *rowNode, generation uint64) (depth int) {
	t.Helper()
	if n.count < 1 || n.count > maxCount || n.generation > generation {
		t.Fatalf("a node of %d rows and generation %d in a tree of generation %d", n.count, n.generation, generation)
	}
	if n.isLeaf() {
		if slices.ContainsFunc(n.rows[n.count:], func(r row) bool { return r != nil }) {
			t.Fatalf("a node keeps a row that is not in it")
		}
		return 1
	}
	if _, rest := n.bounds.cut(n.count); rest != "" || n.count < 2 {
		t.Fatalf("a node of %d children has the bounds %q", n.count, n.bounds)
	}
	for i, child := range n.children {
		if (child != nil) != (i < n.count) {
			t.Fatalf("child %d of a node of %d rows: %v", i, n.count, child)
		}
		if child == nil {
			continue
		}
		if d := checkNode(t, child, n.generation); depth != 0 && d != depth {
			t.Fatalf("leaves at different depths")
		} else {
			depth = d
		}
	}
	return depth + 1
}

// It puts and deletes keys, one by one and in ascending and descending order, with views in
// between.
func TestRowTreeAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &treeTest{model: map[string]Revision{}}
		run := func(step func(testingT, string)) func(*rapid.T) {
			return func(t *rapid.T) {
				from, count := rapid.IntRange(0, 700).Draw(t, "from"), rapid.IntRange(1, 300).Draw(t, "count")
				by := rapid.SampledFrom([]int{1, -1, 7}).Draw(t, "by")
				for i := range count {
					step(t, fmt.Sprintf("%03d", ((from+i*by)%701+701)%701))
				}
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"put":     func(t *rapid.T) { r.put(t, genTreeKey.Draw(t, "key")) },
			"delete":  func(t *rapid.T) { r.delete(t, genTreeKey.Draw(t, "key")) },
			"puts":    run(r.put),
			"deletes": run(r.delete),
			"view":    func(*rapid.T) { r.view() },
			"new life": func(t *rapid.T) {
				r.tree = rowTree{}
				r.model = map[string]Revision{}
				r.views = nil
			},
			"": func(t *rapid.T) { r.check(t) },
		})
	})
}

// It deletes rows all over the tree, so that nodes are merged at each level.
func TestRowTreeDeletesEveryRow(t *testing.T) {
	r := &treeTest{model: map[string]Revision{}}
	for i := range 700 {
		r.put(t, fmt.Sprintf("%03d", i*3%700))
	}
	r.view()
	for i := range 700 {
		r.delete(t, fmt.Sprintf("%03d", i*11%700))
		checkTree(t, &r.tree, r.model)
	}
	r.check(t)
}

// It compares seek with a search in a sorted list, for every key, its predecessor and its
// successor.
func TestRowTreeSeek(t *testing.T) {
	r := &treeTest{model: map[string]Revision{}}
	if it := r.tree.iter(); it.seek(nil) {
		t.Error("an empty tree has a first row")
	}
	for i := range 900 {
		r.put(t, fmt.Sprintf("%03d", i*7%900))
	}
	keys := slices.Sorted(maps.Keys(r.model))
	for _, key := range keys {
		for _, start := range []string{key, key + "\x00", key[:2]} {
			want := keys[min(len(keys), must(slices.BinarySearch(keys, start))):]
			it := r.tree.iter()
			for more := it.seek([]byte(start)); more; more = it.next() {
				if len(want) == 0 || string(it.row().key()) != want[0] {
					t.Fatalf("from %q: at %q", start, it.row().key())
				}
				want = want[1:]
				if len(want)%50 == 1 {
					break // enough of this one
				}
			}
			if len(want) > 0 && len(want)%50 != 1 {
				t.Fatalf("from %q: ended before %q", start, want[0])
			}
		}
	}
}

func must(i int, _ bool) int { return i }

func TestRowTreeCopiesOncePerView(t *testing.T) {
	r := &treeTest{model: map[string]Revision{}}
	for i := range 700 {
		r.put(t, fmt.Sprintf("%03d", i))
	}
	r.view()
	row := newRow([]byte("350"), nil, 1, 1, 1, 0)
	*r.tree.locate(row.key()) = row
	if again := testing.AllocsPerRun(100, func() { *r.tree.locate(row.key()) = row }); again != 0 {
		t.Errorf("a put into nodes that were copied for this view allocates %v times", again)
	}
	fresh := testing.AllocsPerRun(100, func() {
		_ = r.tree.freeze()
		*r.tree.locate(row.key()) = row
	})
	if fresh != 3 {
		t.Errorf("the first put after a view allocates %v times, not once for each level", fresh)
	}
}
