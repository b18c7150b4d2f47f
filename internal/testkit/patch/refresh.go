package patch

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"slices"
	"strings"
)

// Refresh updates a patch for code that has moved or whose surroundings have changed. The new patch
// makes the same changes. A patch that still applies is returned unchanged.
//
// Refresh searches for each change in all non-test Go files of its module: first with its whole
// context, then with less context, and finally by its removed lines alone. White space is ignored.
// It returns an error unless exactly one location matches, and also if the patch adds or deletes a
// file.
func (t *Tree) Refresh(text string) (string, error) {
	p, err := Parse([]byte(text))
	if err != nil {
		return "", err
	}
	if _, err := t.Apply(p); err == nil {
		return text, nil
	}
	edits, all := map[string][]edit{}, sources{}
	for _, f := range p.files {
		candidates, err := t.sourcesBeside(f)
		if err != nil {
			return "", err
		}
		maps.Copy(all, candidates)
		for _, h := range f.hunks {
			for _, e := range h.edits() {
				found, err := candidates.locate(f.name, normalized(h.old()), e)
				if err != nil {
					return "", fmt.Errorf("%s, hunk %s: %w", f.name, h.header, err)
				}
				edits[found.file] = append(edits[found.file], edit{found.line, found.line + e.to - e.from, e.added})
			}
		}
	}
	refreshed := ""
	for _, comment := range p.comments {
		refreshed += "# " + comment + "\n"
	}
	for _, name := range slices.Sorted(maps.Keys(edits)) {
		diff, err := diffOf(name, all[name].lines, edits[name])
		if err != nil {
			return "", err
		}
		refreshed += diff
	}
	return refreshed, nil
}

// edits returns each run of changed lines. Positions are indexes in h.old().
func (h hunk) edits() (list []edit) {
	at := 0
	for i, l := range h.lines {
		if l.op != ' ' && (i == 0 || h.lines[i-1].op == ' ') {
			list = append(list, edit{from: at, to: at})
		}
		switch last := len(list) - 1; l.op {
		case '+':
			list[last].added = append(list[last].added, l.text)
			continue
		case '-':
			list[last].to++
		}
		at++
	}
	return list
}

// sources maps file names, as they appear in a patch, to their contents.
type sources map[string]source

type source struct{ lines, normalized []string }

func normalized(lines []string) (list []string) {
	for _, l := range lines {
		list = append(list, strings.Join(strings.Fields(l), " "))
	}
	return list
}

// sourcesBeside reads the Go files of the module that f belongs to.
func (t *Tree) sourcesBeside(f *file) (sources, error) {
	if f.added || f.deleted {
		return nil, fmt.Errorf("%s is added or deleted, so it cannot be looked for", f.name)
	}
	at, err := t.place(f.name)
	if err != nil {
		return nil, err
	}
	files, prefix := os.DirFS(t.root), ""
	if at.module != nil {
		files, prefix = os.DirFS(at.module.Dir), at.module.Path
	}
	all := sources{}
	return all, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || (name != "." && d.Name()[0] == '.')):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(files, name)
		lines := split(string(text))
		all[path.Join(prefix, name)] = source{lines, normalized(lines)}
		return err
	})
}

// location is a line of a file, from 0.
type location struct {
	file string
	line int
}

func (l location) String() string { return fmt.Sprintf("%s:%d", l.file, l.line+1) }

// locate finds the line at which the edit e now begins. old holds the old lines of the edit's hunk,
// which used to be in the file home.
func (s sources) locate(home string, old []string, e edit) (location, error) {
	if found := (sources{home: s[home]}).find(old, e.from); len(found) == 1 {
		return found[0], nil
	}
	contexts := [][2]int{{math.MaxInt, math.MaxInt}, {3, 3}, {2, 2}, {1, 1}} // lines before and after
	if e.to > e.from {
		contexts = append(contexts, [2]int{3, 0}, [2]int{0, 3}, [2]int{0, 0})
	}
	for _, c := range contexts {
		before, after := min(c[0], e.from), min(c[1], len(old)-e.to)
		switch found := s.find(old[e.from-before:e.to+after], before); {
		case len(found) == 1:
			return found[0], nil
		case len(found) > 1:
			return location{}, fmt.Errorf("%d places match, such as %s and %s", len(found), found[0], found[1])
		}
	}
	return location{}, errors.New("no place matches")
}

// find returns the location of wanted[index] in each occurrence of wanted.
func (s sources) find(wanted []string, index int) (found []location) {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		lines := s[name].normalized
		for i := 0; i+len(wanted) <= len(lines); i++ {
			if slices.Equal(lines[i:i+len(wanted)], wanted) {
				found = append(found, location{name, i + index})
			}
		}
	}
	return found
}
