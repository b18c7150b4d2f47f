package main

import (
	"embed"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// completionScripts call the program for suggestions, so they need no change when its commands
// change.
//
//go:embed completion
var completionScripts embed.FS

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// Help is shown by 'kvorum completion --help'.
func (*completionCmd) Help() string {
	return `For the shell that you are in:

    source <(kvorum completion bash)
    source <(kvorum completion zsh)       # after compinit
    kvorum completion fish | source

To make it permanent, put that line into ~/.bashrc or ~/.zshrc, or write the file that fish reads:

    kvorum completion fish > ~/.config/fish/completions/kvorum.fish`
}

// Run prints the script of a shell.
func (c *completionCmd) Run(p *program) error {
	script, err := completionScripts.ReadFile("completion/kvorum." + c.Shell)
	if err != nil {
		return err
	}
	_, err = p.stdout.Write(script)
	return err
}

type completeCmd struct {
	Words []string `arg:"" optional:"" type:"words" help:"What was typed so far, up to the cursor."`
}

// Run prints the completions of the last word.
func (c *completeCmd) Run(p *program, app *kong.Kong) error {
	_, err := fmt.Fprint(p.stdout, strings.Join(completions(app.Model.Node, c.Words), ""))
	return err
}

// completions lists the suggestions for the last word, one per line, each with a tab and a
// description. An empty list means that a file name is expected.
func completions(app *kong.Node, words []string) (lines []string) {
	if len(words) == 0 {
		words = []string{""}
	}
	last := words[len(words)-1]
	// An error does not matter here: the line is parsed up to the wrong argument.
	line, _ := sortArguments(app, words[:len(words)-1])
	add := func(word, help string) {
		if strings.HasPrefix(word, last) {
			help, _, _ = strings.Cut(help, "\n")
			lines = append(lines, word+"\t"+help+"\n")
		}
	}
	if flag, before := valueWanted(app, words); flag != nil {
		if flag.Enum != "" {
			for _, value := range flag.EnumSlice() {
				add(before+value, "")
			}
		}
		return lines
	}
	if strings.HasPrefix(last, "-") {
		for _, group := range line.command.AllFlags(true) {
			for _, flag := range group {
				for _, name := range flagSpellings(flag) {
					add("--"+name, flag.Help)
				}
			}
		}
		slices.Sort(lines)
		return lines
	}
	for _, child := range line.command.Children {
		if !child.Hidden {
			add(child.Name, child.Help)
		}
	}
	if n := len(line.own); n < len(line.command.Positional) && line.command.Positional[n].Enum != "" {
		for _, value := range line.command.Positional[n].EnumSlice() {
			add(value, "")
		}
	}
	return lines
}

// valueWanted returns the flag whose value is being typed, as --flag=va or as --flag va, and the
// text before the value.
func valueWanted(app *kong.Node, words []string) (flag *kong.Flag, before string) {
	flags, last := knownFlags(app), words[len(words)-1]
	if name, _, ok := strings.Cut(last, "="); ok && strings.HasPrefix(name, "--") {
		return flags[name[2:]], name + "="
	}
	if len(words) > 1 {
		name, isFlag := strings.CutPrefix(words[len(words)-2], "--")
		if flag := flags[name]; isFlag && flag != nil && !flag.IsBool() {
			return flag, ""
		}
	}
	return nil, ""
}
