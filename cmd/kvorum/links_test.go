package main

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// allPages returns the paths of all Markdown pages of the repository.
func allPages(t *testing.T) []string { return pagesUnder(t, "../..") }

func pagesUnder(t *testing.T, root string) (pages []string) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && entry.Name() != ".." && (entry.Name()[0] == '.' || entry.Name() == "testdata"):
			return filepath.SkipDir
		case filepath.Ext(path) == ".md":
			pages = append(pages, path)
		}
		return nil
	})
	if err != nil || len(pages) < 10 {
		t.Fatalf("found %d pages: %v", len(pages), err)
	}
	return pages
}

var (
	codeBlocks = regexp.MustCompile("(?ms)^```.*?^```")
	codeSpans  = regexp.MustCompile("`[^`\n]*`")
	links      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headings   = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	notInSlug  = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
)

// anchorsOf returns the anchors that GitHub gives to the headings of a page.
func anchorsOf(page string) map[string]bool {
	anchors := map[string]bool{}
	for _, heading := range headings.FindAllStringSubmatch(codeBlocks.ReplaceAllString(page, ""), -1) {
		text := links.ReplaceAllString(heading[1], "]")
		slug := strings.ReplaceAll(notInSlug.ReplaceAllString(strings.ToLower(text), ""), " ", "-")
		anchor := slug
		for i := 1; anchors[anchor]; i++ {
			anchor = fmt.Sprintf("%s-%d", slug, i)
		}
		anchors[anchor] = true
	}
	return anchors
}

// deadLink says what is wrong with a link in the page at path, or returns "". Links to other sites
// are not followed.
func deadLink(path, link string) string {
	target, err := url.Parse(link)
	if err != nil {
		return err.Error()
	}
	if target.IsAbs() {
		return ""
	}
	if target.Path != "" {
		path = filepath.Join(filepath.Dir(path), target.Path)
	}
	if _, err := os.Stat(path); err != nil {
		return "there is no such file"
	}
	if target.Fragment == "" {
		return ""
	}
	page, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	if !anchorsOf(string(page))[target.Fragment] {
		return "the page has no such heading"
	}
	return ""
}

func TestLinksBetweenPages(t *testing.T) { checkLinks(t, allPages(t)) }

func checkLinks(t *testing.T, pages []string) {
	found := 0
	for _, path := range pages {
		text := codeSpans.ReplaceAllString(codeBlocks.ReplaceAllString(readPage(t, path), ""), "")
		for _, link := range links.FindAllStringSubmatch(text, -1) {
			found++
			if problem := deadLink(path, link[1]); problem != "" {
				t.Errorf("%s links to %s: %s", path, link[1], problem)
			}
		}
	}
	if found < 40 {
		t.Errorf("found %d links: are the pages read as they are written?", found)
	}
}

func TestDeadLinksAreFound(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	text := "# A `flag`, and more\n```\n# no heading\n```\n## Twice\n## Twice\n"
	if err := os.WriteFile(page, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for link, dead := range map[string]bool{
		"page.md":             false,
		"#a-flag-and-more":    false,
		"page.md#twice-1":     false,
		"https://example.org": false,
		"gone.md":             true,
		"#no-heading":         true,
		"page.md#twice-2":     true,
		"page.md#Twice":       true,
	} {
		if problem := deadLink(page, link); (problem != "") != dead {
			t.Errorf("%s: problem %q, want one: %t", link, problem, dead)
		}
	}
}
