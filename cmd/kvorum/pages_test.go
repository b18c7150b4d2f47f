package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/access"
)

// pagesWithCommands show how kvorum is called. Paths begin at this directory.
func pagesWithCommands(t *testing.T) []string {
	t.Helper()
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no pages: %v", err)
	}
	return append(pages, "../../README.md", "../../haproxy/README.md")
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// writeSettings writes the YAML files that a page shows into a directory. The first line of each
// block is a comment with the file's path, of which only the last part counts here.
func writeSettings(t *testing.T, page, directory string) {
	t.Helper()
	files := regexp.MustCompile("(?s)```yaml\n# (\\S+)\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(files) == 0 {
		t.Fatal("the page shows no YAML file")
	}
	for _, file := range files {
		text := strings.ReplaceAll(file[2], "/etc/kvorum.secret", filepath.Join(directory, "secret"))
		if err := os.WriteFile(filepath.Join(directory, filepath.Base(file[1])), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := access.WriteSecret(filepath.Join(directory, "secret"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// kvorumCommands returns the arguments of all kvorum commands in a page's code blocks.
func kvorumCommands(page string) (commands []string) {
	page = regexp.MustCompile(`\\\n\s*`).ReplaceAllString(page, " ")
	for i, block := range strings.Split(page, "```") {
		if i%2 == 0 {
			continue // text between two blocks
		}
		for line := range strings.SplitSeq(block, "\n") {
			line, _, _ = strings.Cut(strings.TrimPrefix(line, "$ "), " #")
			line, _, _ = strings.Cut(line, " > ")
			if args, ok := strings.CutPrefix(strings.TrimSuffix(strings.TrimRight(line, " "), " &"), "kvorum "); ok {
				commands = append(commands, args)
			}
		}
	}
	return commands
}

func TestCommandsInPagesParse(t *testing.T) {
	directory := t.TempDir()
	writeSettings(t, readPage(t, "../../docs/deploy.md"), directory)
	settings := filepath.Join(directory, "kvorum.yaml")
	seen, nodes := 0, 0
	for _, name := range pagesWithCommands(t) {
		for _, args := range kvorumCommands(readPage(t, name)) {
			seen++
			c := new(commands)
			parser := quietParser(t, c)
			args = strings.NewReplacer("'still here'", "still-here", "serve ...", "serve --config "+settings,
				"--secret-file secret ", "--secret-file "+filepath.Join(directory, "secret")+" ").Replace(args)
			parsed, err := parser.Parse(strings.Fields(args))
			if err != nil {
				t.Errorf("%s: kvorum %s: %v", name, args, err)
				continue
			}
			if parsed.Command() == "serve" {
				nodes++
				if _, err := c.Serve.config(); err != nil {
					t.Errorf("%s: kvorum %s: %v", name, args, err)
				}
			}
		}
	}
	if seen < 16 || nodes < 4 {
		t.Errorf("found %d commands, %d of them nodes: are the pages read as they are written?", seen, nodes)
	}
}

// TestServiceFileStartsANode checks that the command of deploy/kvorum.service accepts the settings
// that docs/deploy.md shows for it.
func TestServiceFileStartsANode(t *testing.T) {
	directory := t.TempDir()
	writeSettings(t, readPage(t, "../../docs/deploy.md"), directory)
	start := regexp.MustCompile(`(?m)^ExecStart=kvorum (.*)$`).
		FindStringSubmatch(readPage(t, "../../deploy/kvorum.service"))
	if start == nil {
		t.Fatal("the service does not start kvorum")
	}
	c := new(commands)
	args := strings.Fields(strings.ReplaceAll(start[1], "/etc/", directory+"/"))
	if _, _, err := parse(c, args, t.Output(), t.Output()); err != nil {
		t.Fatalf("kvorum %s: %v", start[1], err)
	}
	if config, err := c.Serve.config(); err != nil || config.Node == "" || len(config.Join) != 3 {
		t.Errorf("node %q joins %q: %v", config.Node, config.Join, err)
	}
}

func TestREADMEHasTheMeasuredFigures(t *testing.T) {
	_, section, _ := strings.Cut(readPage(t, "../../README.md"), "## How fast it is")
	rows := regexp.MustCompile(`(?m)^(\|.*\| \d.*)\|$`).FindAllStringSubmatch(section, -1)
	if len(rows) == 0 {
		t.Error("the README has no figures")
	}
	for _, row := range rows {
		if !strings.Contains(readPage(t, "../../docs/performance.md"), row[1]) {
			t.Errorf("docs/performance.md does not have %s", row[0])
		}
	}
}

// TestAlertsAreExplained checks that docs/operate.md has a row for each alert, in the same order.
func TestAlertsAreExplained(t *testing.T) {
	var alerts, rows []string
	for _, alert := range regexp.MustCompile(`(?m)^ +- alert: (\w+)$`).FindAllStringSubmatch(readPage(t,
		"../../deploy/observe/alerts.yml"), -1) {
		alerts = append(alerts, alert[1])
	}
	_, table, _ := strings.Cut(readPage(t, "../../docs/operate.md"), "| alert | meaning | what to do |")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|").FindAllStringSubmatch(table, -1) {
		rows = append(rows, row[1])
	}
	if len(alerts) == 0 || !slices.Equal(alerts, rows) {
		t.Errorf("alerts.yml has %q, the page explains %q", alerts, rows)
	}
}

// TestCommandsInHelpTextsAreValid checks that every kvorum command in the help texts is valid.
func TestCommandsInHelpTextsAreValid(t *testing.T) {
	texts := description
	for _, command := range []interface{ Help() string }{&importCmd{}, &watchCmd{}, &lockCmd{}, &completionCmd{}} {
		texts += "\n" + command.Help()
	}
	seen := 0
	for line := range strings.SplitSeq(texts, "\n") {
		if !strings.HasPrefix(line, "    ") {
			continue // no example
		}
		for _, part := range regexp.MustCompile(`&&|\||#|<\(|\)|>`).Split(line, -1) {
			args, is := strings.CutPrefix(strings.TrimSpace(part), "kvorum ")
			if !is {
				continue
			}
			seen++
			if _, _, err := parse(new(commands), strings.Fields(args), t.Output(), t.Output()); err != nil {
				t.Errorf("kvorum %s: %v", args, err)
			}
		}
	}
	if seen < 10 {
		t.Errorf("found %d commands: are the texts read as they are written?", seen)
	}
}

// TestConfigurationPageListsAllFlags compares the tables of the page with the flags of the servers.
func TestConfigurationPageListsAllFlags(t *testing.T) {
	defaults := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| \\**`--([a-z-]+)`\\** \\| (.*?) \\|").
		FindAllStringSubmatch(readPage(t, "../../docs/configuration.md"), -1) {
		defaults[row[1]] = strings.Trim(row[2], "`")
	}
	parser := quietParser(t, new(commands))
	for _, command := range parser.Model.Children {
		if command.Name != "serve" && command.Name != "router" {
			continue
		}
		for _, group := range command.AllFlags(false) {
			for _, flag := range group {
				documented, found := defaults[flag.Name]
				if slices.Contains([]string{"help", "config", "version"}, flag.Name) {
					continue
				}
				if !found || (flag.HasDefault && documented != flag.Default) {
					t.Errorf("%s --%s: default %q, the page says %q", command.Name, flag.Name, flag.Default, documented)
				}
			}
		}
	}
}
