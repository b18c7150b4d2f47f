package coverage

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
)

// Block is a sequence of statements without a branch between them.
type Block struct {
	Start, End token.Position
	Statements int
}

// Instrument returns the source of a Go file with a counter before each block, and the blocks in
// the order of their counters. Line numbers stay the same. name is the import path of the package,
// a slash and the name of the file; the counters are registered under it.
func Instrument(name, source string) (string, []Block, error) {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, source, parser.SkipObjectResolution)
	if err != nil {
		return "", nil, err
	}
	blocks := blocksOf(set, file)
	if len(blocks) == 0 {
		return source, nil, nil
	}
	array, copied := fmt.Sprintf("covered%x", path.Base(name)), set.Position(file.Name.End()).Offset
	var out strings.Builder
	out.WriteString(source[:copied] + `; import covercounters "github.com/kvorum/kvorum/sim/counters"`)
	for i, b := range blocks {
		fmt.Fprintf(&out, "%s%s[%d] = 1; ", source[copied:b.Start.Offset], array, i)
		copied = b.Start.Offset
	}
	fmt.Fprintf(&out, "%s\nvar %s [%d]byte\nfunc init() { covercounters.Register(%q, %[2]s[:]) }\n",
		source[copied:], array, len(blocks), name)
	return out.String(), blocks, nil
}

func blocksOf(set *token.FileSet, file *ast.File) (blocks []Block) {
	for node := range ast.Preorder(file) {
		list, first := statementsOf(node), 0
		for i, statement := range list {
			end := startOfBody(statement)
			if end < statement.End() || i == len(list)-1 {
				blocks = append(blocks, Block{set.Position(list[first].Pos()), set.Position(end), i + 1 - first})
				first = i + 1
			}
		}
	}
	slices.SortFunc(blocks, func(a, b Block) int { return cmp.Compare(a.Start.Offset, b.Start.Offset) })
	return blocks
}

// statementsOf returns the statements directly contained in a node. The clauses of a switch or
// select do not count as statements.
func statementsOf(node ast.Node) []ast.Stmt {
	switch node := node.(type) {
	case *ast.CaseClause:
		return node.Body
	case *ast.CommClause:
		return node.Body
	case *ast.BlockStmt:
		if len(node.List) > 0 {
			switch node.List[0].(type) {
			case *ast.CaseClause, *ast.CommClause:
				return nil
			}
		}
		return node.List
	}
	return nil
}

// startOfBody returns the position of the first nested block in a statement, or the statement's end
// if it has none.
func startOfBody(statement ast.Stmt) token.Pos {
	for node := range ast.Preorder(statement) {
		if body, ok := node.(*ast.BlockStmt); ok {
			return body.Lbrace
		}
	}
	return statement.End()
}
