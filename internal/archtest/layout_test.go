package archtest

import (
	"fmt"
	"go/ast"
	"go/token"
	"strings"
	"testing"
	"unicode/utf8"
)

// maxCodeColumns is the width of a line, with a tab as 4 columns.
const maxCodeColumns = 120

func checkLayout(all []source) (violations []string) {
	for _, s := range all {
		violations = append(violations, wideLines(s)...)
		for node := range ast.Preorder(s.tree) {
			switch node := node.(type) {
			case *ast.BlockStmt: // gofmt separates statements everywhere but in the body of a function
				if len(node.List) > 1 && s.lineOf(node.List[0].End()) == s.lineOf(node.List[1].Pos()) {
					violations = append(violations,
						s.violation(node, "several statements on a line: put each on its own"))
				}
			case *ast.BinaryExpr:
				if node.Op == token.LOR && (isConjunction(node.X) || isConjunction(node.Y)) {
					violations = append(violations, s.violation(node, "&& and || are mixed: add parentheses"))
				}
			}
		}
	}
	return violations
}

func isConjunction(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

// wideLines reports the lines that are too wide. Go cannot break a struct tag, and a line break in
// a raw string of several lines would change the string, so such lines are exempt.
func wideLines(s source) (violations []string) {
	isExempt := map[int]bool{}
	for node := range ast.Preorder(s.tree) {
		switch node := node.(type) {
		case *ast.Field:
			if node.Tag != nil && node.Comment == nil {
				isExempt[s.lineOf(node.Tag.Pos())] = true
			}
		case *ast.BasicLit:
			for line := s.lineOf(node.Pos()) + 1; line <= s.lineOf(node.End()); line++ {
				isExempt[line] = true
			}
		}
	}
	for i, text := range s.text {
		width := utf8.RuneCountInString(text) + 3*strings.Count(text, "\t")
		if width > maxCodeColumns && !isExempt[i+1] {
			violations = append(violations,
				fmt.Sprintf("%s:%d: a line of %d columns: wrap it at %d", s.name, i+1, width, maxCodeColumns))
		}
	}
	return violations
}

func TestLayout(t *testing.T) { checkRepository(t, checkLayout) }

func TestWrongLayoutIsReported(t *testing.T) {
	const name, header = "store/a.go", "package store\n"
	long := strings.Repeat("a", maxCodeColumns)
	checkSnippets(t, checkLayout, map[string]snippet{
		"too wide":       {name, header + "var " + long[7:] + " int", "store/a.go:2: a line of 121 columns"},
		"just fits":      {name, header + "var " + long[8:] + " int", ""},
		"tab":            {name, header + "\tvar " + long[11:] + " int", "a line of 121 columns"},
		"struct tag":     {name, header + "type t struct{ a int `" + long + "` }", ""},
		"raw string":     {name, header + "var a = `\n" + long + "a\n`", ""},
		"two statements": {name, header + "func f() { f(); f() }", "several statements"},
		"mixed":          {name, header + "var a = b || c && d", "add parentheses"},
		"parentheses":    {name, header + "var a = b || (c && d)", ""},
	})
}
