package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// commandLine holds the arguments, sorted into command, flags and values. It exists because kong
// treats every argument that begins with a dash as a flag, even the -5 of "put temperature -5", and
// accepts the flags of a command only after the command's name. So kong parses the result of the
// method args instead of the original arguments.
type commandLine struct {
	command *kong.Node
	words   []string // the command's name: "cluster", "status"
	flags   []string // --name or --name=value
	own     []string // the command's own arguments, byte for byte
}

// args is the same command line in the order that kong reads correctly.
func (l commandLine) args() []string {
	if len(l.own) == 0 {
		return slices.Concat(l.words, l.flags)
	}
	return slices.Concat(l.words, l.flags, []string{"--"}, l.own)
}

// name is the command's name, followed by a space if it has one.
func (l commandLine) name() string {
	if len(l.words) == 0 {
		return ""
	}
	return strings.Join(l.words, " ") + " "
}

// sortArguments finds the command, its flags and its arguments. An argument is a flag if it begins
// with one or two dashes and a letter. All others, and everything after "--", are taken unchanged.
// An error says what to type instead. The returned line is also valid with an error: it names the
// command as far as it is known.
func sortArguments(app *kong.Node, args []string) (line commandLine, err error) {
	line.command = app
	flags := knownFlags(app)
	for onlyValues := false; len(args) > 0; {
		arg, rest := args[0], args[1:]
		switch {
		case !onlyValues && arg == "--":
			onlyValues = true
		case !onlyValues && looksLikeFlag(arg):
			rest, err = line.takeFlag(flags, arg, rest)
		case len(line.command.Children) > 0:
			err = line.takeCommand(flags, arg, rest)
		default:
			line.own = append(line.own, arg)
		}
		if err != nil {
			return line, err
		}
		args = rest
	}
	return line, line.check(flags)
}

// takeFlag adds a flag. If its value is the next argument, it takes that from rest too. It returns
// the arguments that are left.
func (l *commandLine) takeFlag(flags map[string]*kong.Flag, arg string, rest []string) ([]string, error) {
	if arg == "-h" {
		arg = "--help"
	}
	name, _, hasValue := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
	if flag := flags[name]; flag != nil && !flag.IsBool() && !hasValue {
		switch {
		case len(rest) > 0 && !isKnownFlag(flags, rest[0]):
			arg, rest = arg+"="+rest[0], rest[1:]
		case len(l.command.Children) > 0 || slices.Contains(l.flagNames(), name):
			// otherwise the command has no such flag, which check reports
			return rest, fmt.Errorf("--%s needs a value", name)
		}
	}
	l.flags = append(l.flags, arg)
	return rest, nil
}

// takeCommand reads the name of a subcommand. rest is the arguments after it, for the error.
func (l *commandLine) takeCommand(flags map[string]*kong.Flag, arg string, rest []string) error {
	if arg == "help" {
		l.flags = append(l.flags, "--help")
		return nil
	}
	if child := childOf(l.command, arg); child != nil {
		l.command, l.words = child, append(l.words, arg)
		return nil
	}
	if l.command.DefaultCmd != nil && !l.isMisspeltCommand(arg) { // 'backup FILE'
		l.command, l.own = l.command.DefaultCmd, append(l.own, arg)
		return nil
	}
	unknown := slices.IndexFunc(l.flags, func(given string) bool { return flags[nameOf(given)] == nil })
	if unknown >= 0 {
		return l.noSuchFlag(l.flags[unknown], flags) // arg may be the value of this flag
	}
	return noSuchCommand(*l, arg, rest)
}

// isMisspeltCommand reports whether word, where an argument of the default command may stand, was
// more likely meant to be the name of another command.
func (l *commandLine) isMisspeltCommand(word string) bool {
	var names []string
	for _, child := range l.command.Children {
		if child != l.command.DefaultCmd {
			names = append(names, child.Name)
		}
	}
	return misspelt(strings.ToLower(word), names) != ""
}

// check returns an error if the line has a flag that the command does not know, or too many
// arguments.
func (l commandLine) check(flags map[string]*kong.Flag) error {
	for _, given := range l.flags {
		if name := nameOf(given); !strings.HasPrefix(given, "--") || !slices.Contains(l.flagNames(), name) {
			return l.noSuchFlag(given, flags)
		}
	}
	most := len(l.command.Positional)
	if len(l.own) <= most || slices.Contains(l.flags, "--help") ||
		(most > 0 && l.command.Positional[most-1].IsCumulative()) {
		return nil
	}
	return l.tooMany(most)
}

// nameOf is the name of a flag that was given as --name or --name=value.
func nameOf(given string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(given, "--"), "=")
	return name
}

// flagNames lists the names that the command's flags may be given by.
func (l commandLine) flagNames() (names []string) {
	for _, group := range l.command.AllFlags(false) {
		for _, flag := range group {
			names = append(names, flagSpellings(flag)...)
		}
	}
	return names
}

func flagSpellings(flag *kong.Flag) []string {
	if flag.Tag.Negatable != "" {
		return []string{flag.Name, "no-" + flag.Name}
	}
	return []string{flag.Name}
}

// knownFlags returns the flags of all commands by name. Flags with the same name agree in whether
// they take a value.
func knownFlags(app *kong.Node) map[string]*kong.Flag {
	known := map[string]*kong.Flag{}
	// Visit only returns errors of the callback, which never fails.
	_ = kong.Visit(app, func(visited kong.Visitable, next kong.Next) error {
		if flag, ok := visited.(*kong.Flag); ok {
			for _, name := range flagSpellings(flag) {
				known[name] = flag
			}
		}
		return next(nil)
	})
	return known
}

func isKnownFlag(flags map[string]*kong.Flag, arg string) bool {
	name, isLong := strings.CutPrefix(arg, "--")
	name, _, _ = strings.Cut(name, "=")
	return arg == "--" || (isLong && flags[name] != nil)
}

// looksLikeFlag reports whether arg begins like a flag. -5, -0.5, - and "-----BEGIN
// CERTIFICATE-----" are values.
func looksLikeFlag(arg string) bool {
	name, ok := strings.CutPrefix(arg, "-")
	name = strings.TrimPrefix(name, "-")
	return ok && name != "" && isLetter(name[0])
}

func isLetter(b byte) bool { return 'a' <= b|0x20 && b|0x20 <= 'z' }

func childOf(node *kong.Node, name string) *kong.Node {
	for _, child := range node.Children {
		if child.Name == name {
			return child
		}
	}
	return nil
}
