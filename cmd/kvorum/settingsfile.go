package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"
	"go.yaml.in/yaml/v4"
)

// readSettings reads the YAML file of --config, whose keys are the names of flags. It can be called
// at any time.
func readSettings(path string, app *kong.Node) (map[string]setting, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	values, err := parseSettings(raw, filepath.Base(path), app)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return values, nil
}

// parseSettings reads a flat YAML map from flag names to values. It uses the text of a value, not
// its YAML type: to some YAML parsers "off" is false, 010 is 8, and large numbers are rounded,
// while the command line takes all of them unchanged. A name that is not a setting of any command
// is an error, so that misspelt names are not ignored.
func parseSettings(raw []byte, file string, app *kong.Node) (map[string]setting, error) {
	top, err := onlyDocument(raw)
	if err != nil || top == nil {
		return nil, err
	}
	if top.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("line %d: want lines such as 'timeout: 5s', with a space after the colon", top.Line)
	}
	names, lines := settingNames(app), map[string]int{}
	given := map[string]setting{}
	for i := 0; i+1 < len(top.Content); i += 2 {
		name, value := top.Content[i], top.Content[i+1]
		flag, err := names.find(name.Value)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", name.Line, err)
		}
		if before := lines[flag.Name]; before > 0 {
			return nil, fmt.Errorf("line %d: %s is given a second time, after line %d: give it once",
				name.Line, flag.Name, before)
		}
		lines[flag.Name] = name.Line
		texts, err := textsOf(value, flag.Target.Kind() == reflect.Slice || flag.Tag.Has("list"))
		if err != nil {
			return nil, fmt.Errorf("line %d: %s: %w", value.Line, flag.Name, err)
		}
		// an empty value counts as not given, like an empty environment variable
		if text := strings.Join(texts, ","); text != "" {
			given[flag.Name] = setting{text: text, items: texts, from: fmt.Sprintf("%s, line %d", file, name.Line)}
		}
	}
	return given, nil
}

// onlyDocument parses a file with at most one YAML document. It returns nil if there is none.
func onlyDocument(raw []byte) (*yaml.Node, error) {
	decoder := yaml.NewDecoder(bytes.NewReader(raw))
	var first, second yaml.Node
	if err := decoder.Decode(&first); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil {
		return nil, yamlError(err)
	}
	if err := decoder.Decode(&second); err == nil {
		return nil, fmt.Errorf("line %d: a second document begins: only one is read", second.Line)
	} else if !errors.Is(err, io.EOF) {
		return nil, yamlError(err)
	}
	top := first.Content[0]
	if top.Kind == yaml.ScalarNode && top.Value == "" {
		return nil, nil // a file with nothing but "---"
	}
	return top, nil
}

// yamlError adds advice to the most frequent errors.
func yamlError(err error) error {
	if strings.Contains(err.Error(), "cannot start any token") {
		return fmt.Errorf("%w: a tab at the beginning of a line, or a value that begins with @ or %%? Use spaces, "+
			"and put the value in quotes", err)
	}
	if strings.Contains(err.Error(), "mapping values are not allowed") {
		return fmt.Errorf(
			"%w: put a value that holds a colon and a space in quotes, and begin each name in the first column", err)
	}
	return err
}

// textsOf returns the elements of a list, if one is allowed, or else the one value.
func textsOf(node *yaml.Node, list bool) (texts []string, err error) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	elements := []*yaml.Node{node}
	if node.Kind == yaml.SequenceNode && list {
		elements = node.Content
	}
	for _, element := range elements {
		text, err := textOf(element)
		if err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, nil
}

// textOf returns a value as it would be written on the command line.
func textOf(node *yaml.Node) (string, error) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	switch {
	case node.Kind == yaml.SequenceNode:
		return "", errors.New("this flag takes one value, not a list")
	case node.Kind != yaml.ScalarNode:
		return "", errors.New("want text, not a nested map")
	case strings.HasPrefix(node.Tag, "!!binary") ||
		(strings.HasPrefix(node.Tag, "!") && !strings.HasPrefix(node.Tag, "!!")):
		return "", fmt.Errorf("tags such as %s are not read: write the value as on the command line", node.Tag)
	case node.Tag == "!!null" && node.Value != "":
		return "", fmt.Errorf("%s means null in YAML: leave the line out, or write \"%s\" if you mean the word",
			node.Value, node.Value)
	}
	return strings.TrimSpace(node.Value), nil
}

// names are the names of all flags: those allowed in the file, and those allowed only on the
// command line.
type names struct {
	settings  map[string]*kong.Flag
	arguments map[string]bool
}

func settingNames(app *kong.Node) names {
	all := names{settings: map[string]*kong.Flag{}, arguments: map[string]bool{}}
	_ = eachFlag(app, func(_ *kong.Node, flag *kong.Flag) { // eachFlag cannot fail
		if len(flag.Envs) > 0 && flag.Name != "config" {
			all.settings[flag.Name] = flag
		} else {
			all.arguments[flag.Name] = true
		}
	})
	return all
}

// find returns the flag with a name, which may contain underscores instead of hyphens.
func (n names) find(name string) (*kong.Flag, error) {
	wanted := strings.ReplaceAll(name, "_", "-")
	if flag := n.settings[wanted]; flag != nil {
		return flag, nil
	}
	if n.arguments[wanted] {
		return nil, fmt.Errorf(
			"%q applies to a single command and cannot be set in a file: give --%s on the command line", name, wanted)
	}
	var all []string
	for setting := range n.settings {
		if normalizedName(setting) == normalizedName(name) { // maxRequests, --timeout, KVORUM_TIMEOUT
			return nil, fmt.Errorf("%q is not a flag of any command: write %s", name, setting)
		}
		all = append(all, setting)
	}
	if meant := nearest(strings.ToLower(wanted), all); meant != "" {
		return nil, fmt.Errorf("%q is not a flag of any command: did you mean %s?", name, meant)
	}
	return nil, fmt.Errorf("%q is not a flag of any command: names are those of the flags, without dashes in front",
		name)
}

// normalizedName removes the differences between the usual spellings of a name.
func normalizedName(name string) string {
	return strings.TrimPrefix(strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name)), "kvorum")
}
