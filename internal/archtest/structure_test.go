package archtest

import (
	"fmt"
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

const maxMethods = 60

// checkStructure reports large types, HTTP below the front end, and new importable packages.
func checkStructure(all []source) (violations []string) {
	withoutHTTP := strings.Fields(`store shardrouter shardrouter/txn replica replica/controller replica/raftguard
		replica/raftstore replica/recovery replica/internal/journal internal/kv internal/auth
		internal/backup internal/collect internal/manager`)
	// Besides client and linearizability: the parts of a node, and what cmd and other modules need.
	importable := strings.Fields(
		`embedded kvorumtest store shardrouter shardrouter/proxysync shardrouter/txn replica replica/controller
		replica/raftguard replica/raftstore replica/recovery replica/rpc jepsen-lite jepsen-lite/command
		sim sim/counters sim/kvsim sim/mutants sim/results sim/schedule`)
	methods := map[string]int{}
	for _, s := range all {
		if s.isTest() {
			continue
		}
		directory := s.directory()
		if _, found := s.imports()["net/http"]; found && slices.Contains(withoutHTTP, directory) {
			violations = append(violations, s.violation(s.tree, "net/http belongs in internal/httpapi or replica/rpc"))
		}
		hidden := s.tree.Name.Name == "main" || strings.Contains("/"+directory, "/internal/")
		if !hidden && !within(directory, "client") && !within(directory, "linearizability") &&
			!slices.Contains(importable, directory) {
			violations = append(violations,
				s.violation(s.tree, "users can import this package: move it below internal/"))
		}
		for _, d := range s.tree.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil {
				name := directory + "." + strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")
				if methods[name]++; methods[name] == maxMethods+1 {
					violations = append(violations, s.violation(f,
						fmt.Sprintf("%s has more than %d methods: split it by responsibility", name, maxMethods)))
				}
			}
		}
	}
	return violations
}

func TestStructure(t *testing.T) { checkRepository(t, checkStructure) }

func TestWrongStructureIsReported(t *testing.T) {
	checkSnippets(t, checkStructure, map[string]snippet{
		"HTTP":       {"replica/a.go", `package replica; import _ "net/http"`, "net/http belongs in"},
		"importable": {"store/tree/a.go", `package tree`, "users can import"},
		"large type": {
			"store/a.go", "package store;" + strings.Repeat("func (*T) m();", maxMethods+1), "store.T has more than",
		},
	})
}
