package patch

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"maps"
	"path"
	"slices"
	"strings"
)

const switchVariable = "KVSIM_MUTANT"

// MaxActive is the largest number of patches that Switch can activate together.
const MaxActive = 32

// Switch returns the environment variable, as NAME=value, that activates the named patches of a
// Combination. The result always has the same length, so that the program's memory layout does not
// depend on the patches. Of several patches that change the same function, only one has an effect
// there; see Combination.Functions.
func Switch(names ...string) string {
	ids := slices.Repeat([]string{idOf("")}, MaxActive)
	for i, name := range names {
		ids[i] = idOf(name)
	}
	return switchVariable + "=" + strings.Join(ids, ",")
}

// Counter returns the name of the counter (see package counters) that shows whether a patch of a
// Combination would have had an effect if it had been active. The counter may have false positives,
// but no false negatives.
func Counter(name string) string { return "patch " + name }

func idOf(name string) string { return fmt.Sprintf("%.4x", sha256.Sum256([]byte(name))) }

// Combination merges many patches into one program, which needs to be compiled only once. Each
// changed function begins with a branch that runs the patched body if that patch is active. Source:
// Untch, Offutt and Harrold, "Mutation analysis using mutant schemata", 1993. The zero value is an
// empty combination.
type Combination struct {
	files      map[string]Change // by name
	insertions []insertion
	functions  map[string][]string // see Functions
}

// Functions names the functions whose bodies a patch changes, each together with its file.
func (c *Combination) Functions(name string) []string { return c.functions[name] }

// insertion is text to put into a file.
type insertion struct {
	file     string
	offset   int // in bytes, in the file without patches
	text     string
	declares string // a name that must be unique in its package; "": none
	replaces string // the function whose patched body is in text; "": none
	encloses int    // length of the expression that text wraps; at the same offset, longer ones are inserted first
}

// Add adds a patch. The patch may change function bodies, and may add imports, fields and
// declarations. Any other change could not be switched off, so Add returns an error that names the
// change, and adds nothing.
func (c *Combination) Add(name string, changes []Change) error {
	all := slices.Clone(c.insertions)
	var functions []string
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
			if all = append(all, next); next.replaces != "" {
				functions = append(functions, next.file+": "+next.replaces)
			}
		}
	}
	if c.files == nil {
		c.files, c.functions = map[string]Change{}, map[string][]string{}
	}
	for _, change := range changes {
		c.files[change.Name] = change
	}
	c.insertions, c.functions[name] = all, functions
	return nil
}

func (i insertion) conflictsWith(other insertion) bool {
	return i.declares != "" && i.declares == other.declares && path.Dir(i.file) == path.Dir(other.file)
}

// Changes returns the files of the combined program.
func (c *Combination) Changes() (changes []Change) {
	slices.SortStableFunc(c.insertions, func(a, b insertion) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(b.encloses, a.encloses))
	})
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

// insertionsOf returns the insertions that add a patch's changes to one file, in such a way that
// they are only active if Switch selects the patch.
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
	active := fmt.Sprintf("active%s%x", idOf(patch), path.Base(file)) // each file has a variable of its own
	reached := fmt.Sprintf("reached%s%x", idOf(patch), path.Base(file))
	marker := reachMarker{before: before, after: after, file: file, counter: reached + "[0]"}
	var list []insertion
	insert := func(offset int, text, declares string) {
		list = append(list, insertion{file: file, offset: offset, text: "\n" + text + "\n", declares: declares})
	}
	insert(imports, `import (patchos "os"; patchstrings "strings")`, "")
	insert(imports, `import patchcounters "github.com/kvorum/kvorum/sim/counters"`, "")
	insert(end,
		fmt.Sprintf("var %s = patchstrings.Contains(patchos.Getenv(%q), %q)", active, switchVariable, idOf(patch)), "")
	insert(end,
		fmt.Sprintf("var %s [1]byte\nfunc init() { patchcounters.Register(%q, %[1]s[:]) }", reached, Counter(patch)),
		"")
	for _, name := range slices.Sorted(maps.Keys(after.byName)) {
		d := after.byName[name]
		old, existed := before.byName[name]
		ofNewType := after.byName[d.methodOf].node != nil && before.byName[d.methodOf].node == nil
		switch owner, hasOwner := before.byName[d.fieldOf]; {
		case existed && old.body != d.body:
			function := old.node.(*ast.FuncDecl)
			branch := fmt.Sprintf("\nif %s {\n%s\n}\n", active, before.callOf(function, d.body))
			list = append(list,
				insertion{file: file, offset: offsetOf(function.Body.Lbrace) + 1, text: branch, replaces: name})
			marker.compareStatements(partOf(function.Body), d.node.(*ast.FuncDecl).Body.List)
		case existed, d.fieldOf != "" && !hasOwner: // a new type comes with its fields
		case d.actsByItself && !ofNewType:
			return nil, fmt.Errorf("the patch adds %s, which has an effect without a call", name)
		case hasOwner:
			insert(offsetOf(owner.node.End())-1, d.text, name)
		case strings.HasPrefix(name, "import "):
			insert(imports, name, "")
		default:
			insert(end, d.text, name)
		}
	}
	return append(list, marker.insertions...), nil
}
