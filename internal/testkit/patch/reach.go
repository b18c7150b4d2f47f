package patch

import (
	"fmt"
	"go/ast"
	"go/token"
)

// reachMarker instruments the original body of a function, so that it sets a counter wherever the
// patched body could begin to behave differently. A run that leaves the counter at 0 cannot detect
// the patch. If the analysis is unsure, it sets the counter. Source: Just, Ernst and Fraser,
// "Efficient mutation analysis by propagating and partitioning infected execution states", 2014.
type reachMarker struct {
	before, after *declarations
	file, counter string // the counter is a Go expression
	insertions    []insertion
}

// part is either a condition or a list of statements that is nested in a statement.
type part struct {
	from, to   token.Pos
	condition  ast.Expr
	statements []ast.Stmt
}

func partOf(b *ast.BlockStmt) part { return part{from: b.Lbrace + 1, to: b.Rbrace, statements: b.List} }

// outline returns the outermost parts of a statement, and its text without them.
func (d *declarations) outline(statement ast.Stmt) (rest string, parts []part) {
	isCondition, hasClauses := map[ast.Node]bool{}, map[ast.Node]bool{}
	copied := statement.Pos()
	add := func(p part) {
		rest += d.source[offsetOf(copied):offsetOf(p.from)] + "\x00"
		parts, copied = append(parts, p), p.to
	}
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		if isCondition[node] {
			add(part{from: node.Pos(), to: node.End(), condition: node.(ast.Expr)})
			return false
		}
		switch node := node.(type) {
		case *ast.IfStmt:
			isCondition[node.Cond] = true
		case *ast.SwitchStmt:
			hasClauses[node.Body] = true
			for _, clause := range node.Body.List {
				for _, e := range clause.(*ast.CaseClause).List {
					isCondition[e] = node.Tag == nil
				}
			}
		case *ast.TypeSwitchStmt:
			hasClauses[node.Body] = true
		case *ast.SelectStmt:
			hasClauses[node.Body] = true
		case *ast.CaseClause:
			for _, e := range node.List {
				ast.Inspect(e, visit)
			}
			add(part{from: node.Colon + 1, to: node.End(), statements: node.Body})
			return false
		case *ast.CommClause:
			add(part{from: node.Colon + 1, to: node.End(), statements: node.Body})
			return false
		case *ast.BlockStmt:
			if !hasClauses[node] {
				add(partOf(node))
				return false
			}
		}
		return true
	}
	ast.Inspect(statement, visit)
	return rest + d.source[offsetOf(copied):offsetOf(statement.End())], parts
}

func (m *reachMarker) same(old, patched ast.Node) bool {
	return m.before.text(old) == m.after.text(patched)
}

// compareStatements marks where two lists of statements begin to differ. It stops after an
// unconditional mark, because execution passes that mark before it reaches the later statements.
func (m *reachMarker) compareStatements(old part, patched []ast.Stmt) {
	at := old.from
	for i, statement := range old.statements {
		at = statement.Pos()
		check, isIf := statement.(*ast.IfStmt)
		switch isShorter := len(patched) < len(old.statements)-i; {
		case len(patched) > 0 && m.same(statement, patched[0]):
		case isShorter && isIf && check.Init == nil && check.Else == nil && isPure(check.Cond):
			m.markCondition(check.Cond, "IfTrue") // the patch has removed this check
			continue
		case len(patched) == 0 || !m.compareParts(statement, patched[0]):
			m.mark(at)
			return
		}
		patched = patched[1:]
	}
	if len(patched) > 0 {
		m.mark(at) // mark before the last statement, because Go may require that one to be a terminating statement
	}
}

// compareParts marks the differences between the corresponding parts of two statements. It returns
// false, and marks nothing, if the statements also differ outside their parts.
func (m *reachMarker) compareParts(old, patched ast.Stmt) bool {
	oldRest, oldParts := m.before.outline(old)
	patchedRest, patchedParts := m.after.outline(patched)
	if oldRest != patchedRest {
		return false
	}
	for i, p := range oldParts {
		if p.condition != nil {
			m.compareConditions(p.condition, patchedParts[i].condition)
		} else {
			m.compareStatements(p, patchedParts[i].statements)
		}
	}
	return true
}

func (m *reachMarker) compareConditions(old, patched ast.Expr) {
	old, patched = ast.Unparen(old), ast.Unparen(patched)
	a, b := logical(old), logical(patched)
	// goesOn selects the value of an operand for which the other operand determines the result.
	// decides selects the value that determines the result on its own.
	goesOn := map[token.Token]string{token.LAND: "IfTrue", token.LOR: "IfFalse"}
	decides := map[token.Token]string{token.LAND: "IfFalse", token.LOR: "IfTrue"}
	switch {
	case m.same(old, patched):
	case b != nil && m.same(old, b.X), b != nil && m.same(old, b.Y) && isPure(b):
		m.markCondition(old, goesOn[b.Op])
	case a != nil && m.same(a.X, patched) && isPure(a.Y):
		m.markCondition(a.Y, decides[a.Op])
	case a != nil && m.same(a.X, patched):
		m.markCondition(a.Y, "Always")
	case a != nil && m.same(a.Y, patched) && isPure(a.X):
		m.markCondition(a.X, decides[a.Op])
	case a != nil && b != nil && a.Op == b.Op:
		m.compareConditions(a.X, b.X)
		m.compareConditions(a.Y, b.Y)
	case m.after.text(patched) == "false" && isPure(old):
		m.markCondition(old, "IfTrue")
	default:
		m.markCondition(old, "Always")
	}
}

// logical returns e if its operator is && or ||, or else nil.
func logical(e ast.Expr) *ast.BinaryExpr {
	if b, ok := e.(*ast.BinaryExpr); ok && (b.Op == token.LAND || b.Op == token.LOR) {
		return b
	}
	return nil
}

// isPure reports whether an expression certainly has no side effect.
func isPure(e ast.Expr) bool {
	for node := range ast.Preorder(e) {
		switch node := node.(type) {
		case *ast.CallExpr:
			if name, ok := node.Fun.(*ast.Ident); !ok || name.Name != "len" {
				return false
			}
		case *ast.UnaryExpr:
			if node.Op == token.ARROW {
				return false
			}
		}
	}
	return true
}

func (m *reachMarker) mark(at token.Pos) {
	m.insertions = append(m.insertions, insertion{file: m.file, offset: offsetOf(at), text: m.counter + " = 1; "})
}

// markCondition wraps a condition in a call of the named function of package counters, which sets
// the counter.
func (m *reachMarker) markCondition(e ast.Expr, function string) {
	from, to := offsetOf(e.Pos()), offsetOf(e.End())
	m.insertions = append(m.insertions,
		insertion{
			file:     m.file,
			offset:   from,
			encloses: to - from,
			text:     fmt.Sprintf("patchcounters.%s(&%s, ", function, m.counter),
		},
		// The comment makes the text unique. Without it, Add would drop this insertion as a
		// duplicate of another patch's closing parenthesis.
		insertion{file: m.file, offset: to, text: "/*" + m.counter + "*/)"})
}
