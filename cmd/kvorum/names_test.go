package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// sourceOf returns the text of all Go files of the repository: tests, or all others.
func sourceOf(t *testing.T, tests bool) string {
	t.Helper()
	var source strings.Builder
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") != tests {
			return err
		}
		text, err := os.ReadFile(path)
		source.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return source.String()
}

// TestNamesInPagesExist looks for each test and each metric that a page or an alert names.
func TestNamesInPagesExist(t *testing.T) {
	tests, program := sourceOf(t, true), sourceOf(t, false)
	names := regexp.MustCompile(`\b(Test[A-Z]\w+|kvorum_\w+)`)
	found := map[string]bool{}
	look := func(path, text string) {
		for _, name := range names.FindAllString(text, -1) {
			exists := strings.Contains(tests, "func "+name+"(")
			if metric := strings.TrimSuffix(name, "_bucket"); strings.HasPrefix(name, "kvorum_") {
				exists = strings.Contains(program, `"`+metric+`"`)
			}
			if found[name] = true; !exists {
				t.Errorf("%s names %s, which does not exist", path, name)
			}
		}
	}
	const alerts = "../../deploy/observe/alerts.yml"
	look(alerts, readPage(t, alerts))
	for _, path := range allPages(t) {
		if filepath.Base(path) == "CHANGELOG.md" {
			continue // tells of metrics that are gone
		}
		for _, span := range codeSpans.FindAllString(codeBlocks.ReplaceAllString(readPage(t, path), ""), -1) {
			look(path, span)
		}
	}
	if len(found) < 60 {
		t.Errorf("found %d names: are the pages read as they are written?", len(found))
	}
}

// TestMakeTargetsInPagesExist looks for each target of make that a page names.
func TestMakeTargetsInPagesExist(t *testing.T) {
	makefile := "\n" + readPage(t, "../../Makefile")
	found := 0
	for _, path := range allPages(t) {
		for _, call := range regexp.MustCompile("(?m)(?:`|^|&& )make ([a-z0-9-]+)").
			FindAllStringSubmatch(readPage(t, path), -1) {
			if found++; !strings.Contains(makefile, "\n"+call[1]+":") {
				t.Errorf("%s names make %s, which the Makefile does not have", path, call[1])
			}
		}
	}
	if found < 20 {
		t.Errorf("found %d calls of make: are the pages read as they are written?", found)
	}
}
