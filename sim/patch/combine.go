package patch

import (
	"cmp"
	"fmt"
	"go/ast"
	"maps"
	"path"
	"slices"
	"strings"
)

// SwitchVariable is the environment variable that names the active patch of a Combination.
const SwitchVariable = "PLANTED_BUG"

// Combination puts many patches into one program, which is compiled once. Each changed function
// begins with a branch to its patched body. Source: Untch, Offutt and Harrold, "Mutation analysis
// using mutant schemata", 1993. The zero value is empty.
type Combination struct {
	files      map[string]Change // by name
	insertions []insertion
}

// insertion is text to put into a file.
type insertion struct {
	file     string
	offset   int // in bytes, in the file without patches
	text     string
	declares string // a name that must be unique in its package; "": none
}

// Add adds a patch. It may change bodies of functions, and add imports, fields and declarations.
// Any other change would be active all the time. Then the error names it, and nothing is added.
func (c *Combination) Add(name string, changes []Change) error {
	all := slices.Clone(c.insertions)
	for _, change := range changes {
		list, err := insertionsOf(name, change)
		if err != nil {
			return fmt.Errorf("%s: %w", change.Name, err)
		}
		for _, next := range list {
			if slices.Contains(all, next) {
				continue
			}
			if slices.ContainsFunc(all, next.conflictsWith) {
				return fmt.Errorf("%s: another patch declares %s, too", change.Name, next.declares)
			}
			all = append(all, next)
		}
	}
	if c.files == nil {
		c.files = map[string]Change{}
	}
	for _, change := range changes {
		c.files[change.Name] = change
	}
	c.insertions = all
	return nil
}

func (i insertion) conflictsWith(other insertion) bool {
	return i.declares != "" && i.declares == other.declares && path.Dir(i.file) == path.Dir(other.file)
}

// Changes returns the files of the combined program.
func (c *Combination) Changes() (changes []Change) {
	slices.SortStableFunc(c.insertions, func(a, b insertion) int { return cmp.Compare(a.offset, b.offset) })
	for _, name := range slices.Sorted(maps.Keys(c.files)) {
		change, copied := c.files[name], 0
		var text strings.Builder
		for _, i := range c.insertions {
			if i.file == name {
				text.WriteString(change.Before[copied:i.offset] + i.text)
				copied = i.offset
			}
		}
		change.After = text.String() + change.Before[copied:]
		changes = append(changes, change)
	}
	return changes
}

// insertionsOf returns what makes one changed file depend on SwitchVariable.
func insertionsOf(patch string, change Change) ([]insertion, error) {
	before, err := parseDeclarations(change.Before)
	if err != nil {
		return nil, err
	}
	after, err := parseDeclarations(change.After)
	if err != nil {
		return nil, err
	}
	if name := before.firstChangeBesideBodies(after); name != "" {
		return nil, fmt.Errorf("the patch changes the declaration of %s", name)
	}
	file, imports, end := change.Name, offsetOf(before.file.Name.End()), len(change.Before)
	active := fmt.Sprintf("activePatch%x", path.Base(file)) // each file has a variable of its own
	list := []insertion{
		{file, imports, "\nimport patchos \"os\"", ""},
		{file, end, fmt.Sprintf("\nvar %s = patchos.Getenv(%q)\n", active, SwitchVariable), ""},
	}
	for _, name := range slices.Sorted(maps.Keys(after.byName)) {
		d := after.byName[name]
		old, existed := before.byName[name]
		switch owner, hasOwner := before.byName[d.fieldOf]; {
		case existed && old.body != d.body:
			function := old.node.(*ast.FuncDecl)
			branch := fmt.Sprintf("\nif %s == %q {\n%s\n}\n", active, patch, before.callOf(function, d.body))
			list = append(list, insertion{file, offsetOf(function.Body.Lbrace) + 1, branch, ""})
		case existed, d.fieldOf != "" && !hasOwner: // a new type comes with its fields
		case d.actsByItself:
			return nil, fmt.Errorf("the patch adds %s, which has an effect without a call", name)
		case hasOwner:
			list = append(list, insertion{file, offsetOf(owner.node.End()) - 1, "\n" + d.text + "\n", name})
		case strings.HasPrefix(name, "import "):
			list = append(list, insertion{file, imports, "\n" + name, ""})
		default:
			list = append(list, insertion{file, end, "\n" + d.text + "\n", name})
		}
	}
	return list, nil
}
