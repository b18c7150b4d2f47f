package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// otherCommands maps names that other programs use to the kvorum command with the same purpose.
var otherCommands = map[string]string{
	"set":         "put",
	"store":       "put",
	"write":       "put",
	"save":        "put",
	"insert":      "put",
	"create":      "put --if-absent",
	"add":         "put --if-absent",
	"cas":         "put --if-revision=N",
	"replace":     "update",
	"change":      "update",
	"modify":      "update",
	"read":        "get",
	"cat":         "get",
	"fetch":       "get",
	"show":        "get",
	"exists":      "get",
	"increment":   "incr",
	"inc":         "incr",
	"incrby":      "incr",
	"decr":        "incr --by=-1",
	"decrement":   "incr --by=-1",
	"rm":          "delete",
	"del":         "delete",
	"remove":      "delete",
	"unset":       "delete",
	"erase":       "delete",
	"ls":          "list",
	"keys":        "list --keys-only",
	"scan":        "list",
	"range":       "list",
	"dir":         "list",
	"export":      "list --json",
	"dump":        "list --json",
	"subscribe":   "watch",
	"follow":      "watch",
	"tail":        "watch",
	"observe":     "watch",
	"monitor":     "watch --prefix=''",
	"flock":       "lock",
	"mutex":       "lock",
	"acquire":     "lock",
	"load":        "import",
	"count":       "list --count",
	"pttl":        "ttl",
	"expiry":      "expire",
	"expireat":    "expire",
	"persist":     "expire",
	"transaction": "txn",
	"members":     "cluster status",
	"nodes":       "cluster status",
	"leader":      "cluster status",
	"leaders":     "cluster status",
	"info":        "cluster status",
	"stats":       "cluster status",
	"shards":      "cluster status",
	"server":      "serve",
	"start":       "serve",
	"run":         "serve",
	"node":        "serve",
	"daemon":      "serve",
	"demo":        "dev",
	"proxy":       "router",
	"gateway":     "router",
	"ping":        "health",
	"ready":       "health",
	"check":       "health",
	// subcommands
	"cluster list":   "cluster status",
	"cluster ls":     "cluster status",
	"cluster show":   "cluster status",
	"cluster health": "cluster status",
	"cluster create": "cluster init",
	"cluster rm":     "cluster remove",
	"cluster delete": "cluster remove",
	"token add":      "token create",
	"token new":      "token create",
	"token ls":       "token list",
	"secret create":  "secret new",
	"token delete":   "token revoke",
	"token rm":       "token revoke",
	"token remove":   "token revoke",
}

// otherFlags maps names that other programs use to the kvorum flag with the same purpose.
var otherFlags = map[string]string{
	"host":          "endpoint",
	"hosts":         "endpoint",
	"addr":          "endpoint",
	"address":       "endpoint",
	"url":           "endpoint",
	"server":        "endpoint",
	"port":          "listen",
	"bind":          "listen",
	"nx":            "if-absent",
	"xx":            "if-present",
	"recursive":     "prefix",
	"ex":            "ttl",
	"expire":        "ttl",
	"expires":       "ttl",
	"expiry":        "ttl",
	"lease":         "ttl",
	"if-exists":     "if-present",
	"if-not-exists": "if-absent",
	"create":        "if-absent",
	"revision":      "if-revision",
	"data-dir":      "data",
	"dir":           "data",
	"node":          "name",
	"id":            "name",
	"peers":         "join",
	"shard-count":   "shards",
	"max":           "limit",
	"count":         "limit",
	"retries":       "attempts",
	"deadline":      "expires-at",
	"verbose":       "log-level",
	"quiet":         "log-level",
	// Short flags of other programs. The only short flag of kvorum is -h.
	"v": "version",
	"c": "config",
	"e": "endpoint",
	"n": "limit",
	"p": "prefix",
	"t": "timeout",
	"d": "data",
}

// misplacedFlags maps a command plus a flag that the command does not have to the command that the
// user probably wants.
var misplacedFlags = map[string]string{
	"get --prefix":        "list --prefix=PREFIX",
	"get --keys-only":     "list --keys-only",
	"get --limit":         "list --limit=N",
	"get --ttl":           "ttl KEY",
	"get --watch":         "watch KEY",
	"list --watch":        "watch --prefix=PREFIX",
	"delete --ttl":        "expire KEY DURATION",
	"expire --ttl":        "expire KEY DURATION",
	"expire --expires-at": "expire KEY TIME",
}

// noSuchCommand returns the error for the unknown command word, with a suggestion. rest is the
// arguments after it.
func noSuchCommand(line commandLine, word string, rest []string) error {
	message := fmt.Sprintf("there is no command %q", line.name()+word)
	if instead := meantCommand(line, word); instead != "" {
		return fmt.Errorf("%s: did you mean '%s'?", message, commandText(append(strings.Fields(instead), rest...)))
	}
	var names []string
	for _, child := range line.command.Children {
		if !child.Hidden {
			names = append(names, child.Name)
		}
	}
	return fmt.Errorf("%s: there are %s", message, strings.Join(names, ", "))
}

// meantCommand returns the command that the user probably meant, or "". It recognizes misspelt
// names, subcommands without their parent command, and names from other programs.
// It stays below the command that was given: "token delete x" must not suggest to delete a key.
func meantCommand(line commandLine, word string) string {
	paths := map[string]string{} // by last word
	for _, child := range line.command.Children {
		for _, below := range child.Children {
			paths[below.Name] = line.name() + child.Name + " " + below.Name
		}
	}
	for _, child := range line.command.Children {
		paths[child.Name] = line.name() + child.Name
	}
	lower := strings.ToLower(word)
	for _, path := range []string{otherCommands[line.name()+lower], otherCommands[lower]} {
		if path != "" && strings.HasPrefix(path, line.name()) {
			return path
		}
	}
	return paths[nearest(lower, slices.Collect(maps.Keys(paths)))]
}

// noSuchFlag returns the error for a flag that the command does not have, with a suggestion.
func (l commandLine) noSuchFlag(given string, flags map[string]*kong.Flag) error {
	spelt, value, hasValue := strings.Cut(given, "=")
	name := strings.ToLower(strings.ReplaceAll(strings.TrimLeft(spelt, "-"), "_", "-"))
	notOwn := fmt.Sprintf("--%s is not a flag of 'kvorum %s'", name, strings.TrimSpace(l.name()))
	if instead := misplacedFlags[l.name()+"--"+name]; instead != "" {
		return fmt.Errorf("%s: use '%s'", notOwn, commandText(strings.Fields(instead)))
	}
	names := l.flagNames()
	meant := name
	if other := otherFlags[name]; !slices.Contains(names, meant) && other != "" {
		meant = other
	}
	if !slices.Contains(names, meant) {
		meant = nearest(name, names)
	}
	message := "unknown flag " + spelt
	switch {
	case meant != "" && hasValue:
		message += fmt.Sprintf(": did you mean --%s=%s?", meant, shellWord(value))
	case meant != "":
		message += fmt.Sprintf(": did you mean --%s?", meant)
	case flags[name] != nil && len(l.words) > 0:
		message = notOwn
	}
	if l.name() == "lock " && len(l.own) > 1 {
		return fmt.Errorf("%s; if it is for %s, put -- before that command", message, shellWord(l.own[1]))
	}
	isMeantAsFlag := strings.HasPrefix(given, "--") && (meant != "" || (hasValue && flags[name] != nil))
	if isMeantAsFlag || len(l.own) >= len(l.command.Positional) {
		return errors.New(message)
	}
	asValue := commandText(slices.Concat(l.words, []string{"--"}, l.own, []string{given}))
	return fmt.Errorf("%s; a value that begins with a dash goes after --, as in: %s", message, asValue)
}

// tooMany returns the error for too many arguments. It suggests what the extra arguments may have
// been meant for.
func (l commandLine) tooMany(most int) error {
	for _, arg := range l.own {
		if strings.HasPrefix(arg, "–") || strings.HasPrefix(arg, "—") {
			// Word processors replace two hyphens by a dash.
			return fmt.Errorf("unexpected argument %s: it begins with a long dash; flags begin with two hyphens, --",
				arg)
		}
	}
	first := l.own[most]
	if slices.Contains(l.words, "put") || slices.Contains(l.words, "update") {
		l.own = append(slices.Clone(l.own[:most-1]), strings.Join(l.own[most-1:], " "))
		return fmt.Errorf("unexpected argument %s: a value with spaces goes in quotes, as in: %s",
			first, commandText(l.inWrittenOrder()))
	}
	if meant, ok := l.withExtraArgument(most); ok {
		return fmt.Errorf("unexpected argument %s: did you mean '%s'?", first, commandText(meant.inWrittenOrder()))
	}
	takes := "no arguments"
	if most > 0 {
		takes = counted(most, "argument")
	}
	return fmt.Errorf("unexpected argument %s: 'kvorum %s' takes %s", first, strings.TrimSpace(l.name()), takes)
}

// withExtraArgument guesses the command line that the user meant by giving one argument more than
// most, such as "list --prefix=P" for "list P". ok is false if there is no guess.
func (l commandLine) withExtraArgument(most int) (meant commandLine, ok bool) {
	extra, isOne := l.own[most], len(l.own) == most+1
	switch strings.Join(l.words, " ") {
	case "list":
		l.flags, l.own = append(l.flags, "--prefix="+extra), l.own[:most]
	case "incr":
		l.flags, l.own = append(l.flags, "--by="+extra), l.own[:most]
	case "ttl":
		l.words = []string{"expire"}
	default:
		return l, false
	}
	return l, isOne
}

// nearest returns the name that the user probably meant, or "": a name with a small spelling
// difference, or one that begins with word.
func nearest(word string, names []string) string {
	meant := misspelt(word, names)
	for _, name := range names {
		if meant == "" && len(word) >= 3 && strings.HasPrefix(name, word) {
			return name
		}
	}
	return meant
}

// misspelt returns the name that differs from word by one or two letters, or "".
func misspelt(word string, names []string) string {
	best, distance := "", 1+min(2, len(word)/3)
	slices.Sort(names) // makes the choice among equally close names deterministic
	for _, name := range names {
		if d := editDistance(word, name); d < distance {
			best, distance = name, d
		}
	}
	return best
}

// editDistance counts the letters to change, insert, delete or swap with the next one (optimal
// string alignment distance).
func editDistance(a, b string) int {
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			change := 1
			if a[i-1] == b[j-1] {
				change = 0
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+change)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(a)][len(b)]
}
