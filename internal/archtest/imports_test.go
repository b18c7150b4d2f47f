package archtest

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
)

// importRule says what a package's production code may import. Directories below it have the same
// permissions unless they have a line of their own. Tests may import anything.
type importRule struct {
	ours   []string // directories of this module
	theirs []string // other modules
}

func importRules() map[string]importRule {
	none := []string{}
	return map[string]importRule{
		"client/wire": {none, none},
		"internal/backup": {
			[]string{"internal/archive", "internal/await", "internal/collect", "internal/kv", "store", "client/wire"},
			none,
		},
		"internal/collect":           {[]string{"internal/await", "internal/kv", "client/wire"}, none},
		"internal/archive":           {[]string{"client/wire"}, none},
		"internal/network":           {none, none},
		"internal/access":            {none, none},
		"internal/diagnosis":         {[]string{"internal/kv", "client/wire"}, none},
		"internal/console":           {none, none},
		"internal/placement":         {[]string{"client/wire"}, none},
		"store":                      {[]string{"client/wire"}, []string{"github.com/zeebo/xxh3"}},
		"internal/peer":              {[]string{"internal/access", "internal/network", "client/wire"}, none},
		"replica/internal/highwater": {none, none},
		"replica/internal/journal":   {none, []string{"github.com/hashicorp/raft", "golang.org/x/sys"}},
		"replica/raftstore": {
			[]string{"replica/internal/highwater", "replica/internal/journal", "client/wire"},
			[]string{"github.com/hashicorp", "go.etcd.io/bbolt"},
		},
		"replica/raftguard": {
			[]string{"internal/await", "replica/raftstore", "store", "client/wire"}, []string{"github.com/hashicorp"},
		},
		"replica/controller": {
			[]string{
				"replica/internal/highwater", "replica/internal/journal", "internal/kv", "internal/await",
				"replica/raftguard", "replica/raftstore", "store", "internal/peer", "internal/network", "client/wire",
			},
			[]string{
				"github.com/hashicorp/go-hclog", "github.com/hashicorp/raft", "github.com/prometheus/client_golang",
			},
		},
		"internal/kv": {[]string{"internal/budget", "store", "client/wire"}, none},
		"internal/httpio": {
			[]string{"internal/kv", "internal/budget", "client/wire"}, []string{"github.com/prometheus/client_golang"},
		},
		"replica": {
			[]string{"internal/budget", "internal/kv", "replica/controller", "store", "client/wire"}, none,
		},
		"internal/await": {none, none},
		"replica/rpc": {
			[]string{
				"internal/await", "internal/budget", "internal/httpio", "internal/kv", "internal/peer", "store",
				"client/wire",
			},
			[]string{"github.com/gorilla/mux", "github.com/prometheus/client_golang"},
		},
		"shardrouter": {
			[]string{
				"internal/await", "internal/budget", "internal/collect", "internal/kv", "shardrouter/txn", "store",
				"client/wire",
			},
			[]string{"github.com/prometheus/client_golang"},
		},
		"shardrouter/proxysync": {
			[]string{"shardrouter", "internal/network", "client/wire"}, []string{"github.com/prometheus/client_golang"},
		},
		"internal/manager": {
			[]string{
				"internal/await", "internal/diagnosis", "internal/kv", "internal/placement", "store", "client/wire",
			},
			none,
		},
		"internal/membership": {
			[]string{"internal/peer", "internal/placement", "replica/raftstore", "store", "client/wire"}, none,
		},
		// the front end
		"internal/auth": {[]string{"internal/access", "internal/kv", "store", "client/wire"}, none},
		"internal/httpapi": {
			[]string{
				"internal/manager", "internal/archive", "internal/backup", "internal/access", "internal/auth",
				"internal/budget", "internal/console", "internal/httpio", "internal/kv", "internal/symptoms", "store",
				"client/wire",
			},
			[]string{"github.com/gorilla/mux", "github.com/prometheus"},
		},
		// assembles all of them
		"internal/node": {
			[]string{
				"internal/manager", "replica/rpc", "internal/access", "internal/atomicfile", "internal/auth",
				"internal/await", "internal/backup", "internal/history", "internal/httpapi", "internal/kv",
				"internal/httpserver", "internal/budget", "internal/memlimit", "internal/membership", "replica",
				"replica/controller", "replica/raftstore", "shardrouter", "shardrouter/proxysync", "store",
				"internal/peer", "internal/network", "internal/symptoms", "client/wire",
			},
			[]string{"github.com/prometheus/client_golang", "github.com/prometheus/client_model", "golang.org/x/sys"},
		},
		"internal/httpserver":   {[]string{"internal/budget", "internal/network", "client/wire"}, none},
		"internal/node/nodelog": {none, none},
		"client":                {[]string{"client/wire"}, none},
		"embedded":              {[]string{"client", "internal/access", "internal/network", "internal/node"}, none},
		"kvorumtest":            {[]string{"client", "embedded"}, none},
		"internal/symptoms":     {[]string{"client/wire"}, []string{"github.com/prometheus/client_golang"}},
		"internal/history":      {[]string{"internal/await", "internal/kv"}, none},
		// on top of what every client can do
		"internal/bulk": {
			[]string{"client", "internal/archive", "internal/atomicfile", "internal/await", "store", "client/wire"},
			none,
		},
		"client/internal/deadline":  {none, none},
		"client/internal/namespace": {none, none},
		"client/lease":              {[]string{"client", "client/internal/deadline", "client/wire"}, none},
		"client/lock": {
			[]string{"client", "client/internal/deadline", "client/internal/namespace", "client/wire"}, none,
		},
		"client/election": {
			[]string{"client", "client/internal/namespace", "client/lock", "client/wire"}, none,
		},
		"client/queue": {[]string{"client", "client/internal/namespace", "client/lock", "client/wire"}, none},
		"examples":     {[]string{"client", "client/lease", "client/queue", "client/wire"}, none},
		"cmd/kvorum": {
			[]string{
				"internal/await", "internal/bulk", "internal/bulk/importer", "internal/bulk/restore", "store",
				"internal/access", "internal/archive", "internal/diagnosis", "internal/atomicfile", "internal/cli",
				"replica/recovery", "internal/node", "internal/node/nodelog", "client", "client/lock", "client/wire",
				"internal/network",
			},
			[]string{
				"github.com/alecthomas/kong", "github.com/dustin/go-humanize", "github.com/prometheus/client_golang",
				"github.com/schollz/progressbar", "go.yaml.in/yaml/v4", "golang.org/x/sys", "golang.org/x/term",
			},
		},
		"cmd/lincheck": {
			[]string{"linearizability", "linearizability/transactions", "internal/cli", "internal/testkit/traceviewer"},
			[]string{"github.com/schollz/progressbar", "golang.org/x/term"},
		},
		"linearizability": {none, []string{"github.com/anishathalye/porcupine"}},
		// it shares the file formats
		"linearizability/transactions": {[]string{"linearizability/internal/format"}, none},
		// what a node left on its disk, and the order in which a shard executed everything
		"internal/testkit/nodedisk": {
			[]string{"client/wire"}, []string{"github.com/hashicorp/go-msgpack/v2", "go.etcd.io/bbolt"},
		},
		"internal/testkit/commitlog": {
			[]string{"linearizability", "internal/testkit/model", "store", "client/wire"}, none,
		},
		// network: to find free ports; nothing of the simulator
		"jepsen-lite": {
			[]string{
				"internal/testkit/process", "internal/await", "internal/access", "client",
				"internal/testkit/traceviewer", "linearizability", "internal/testkit/workload", "client/wire",
				"internal/network", "internal/testkit/testrun", "internal/testkit/nodedisk",
				"internal/testkit/commitlog", "jepsen-lite/internal/faultfs", "jepsen-lite/internal/netns",
				"jepsen-lite/internal/dockernet",
			},
			none,
		},
		"jepsen-lite/internal/faultfs": {none, []string{"github.com/hanwen/go-fuse/v2"}},
		// network: to dial across a cut; sys: to do so in another namespace
		"jepsen-lite/internal/netns":     {[]string{"internal/network"}, []string{"golang.org/x/sys"}},
		"jepsen-lite/internal/dockernet": {[]string{"internal/await", "jepsen-lite/internal/netns"}, none},
		"internal/testkit/workload": {
			[]string{
				"internal/await", "internal/access", "internal/network", "internal/archive", "client",
				"client/election", "client/lease", "client/lock", "client/queue", "linearizability",
				"linearizability/transactions", "client/wire",
			},
			none,
		},
		"sim": {
			[]string{
				"internal/access", "internal/archive", "internal/atomicfile", "client", "internal/testkit/traceviewer",
				"linearizability", "client/wire", "store", "internal/testkit/workload", "internal/testkit/nodedisk",
				"internal/network", "internal/peer", "internal/placement", "internal/testkit/commitlog",
				"internal/testkit/model", "internal/testkit/patch", "internal/cli", "internal/testkit/testrun",
				"internal/testkit/wasmbuild/wasm", "internal/await",
			},
			[]string{
				"github.com/hashicorp/go-msgpack", "github.com/tetratelabs/wazero", "github.com/zeebo/xxh3",
				"golang.org/x/crypto",
			},
		},
		"internal/testkit/model": {[]string{"store", "client/wire"}, []string{"github.com/zeebo/xxh3"}},
		"sim/internal/protocol":  {none, none},
		"cmd/kvsim":              {[]string{"sim/kvsim"}, none},
		"cmd/jepsen-lite":        {[]string{"jepsen-lite/command"}, none},
		"jepsen-lite/command": {
			[]string{
				"internal/testkit/process", "internal/testkit/traceviewer", "jepsen-lite/internal/cluster",
				"jepsen-lite/internal/faultfs", "jepsen-lite/internal/growth", "jepsen-lite/internal/nemesis",
				"jepsen-lite/internal/trial", "internal/cli", "internal/testkit/testrun",
			},
			none,
		},
		"internal/testkit/patch": {[]string{"internal/testkit/wasmbuild/wasm"}, none},
		// what sim and jepsen-lite share: the directory of a run holds a history
		"internal/testkit/testrun":     {[]string{"linearizability", "client/wire"}, none},
		"internal/testkit/traceviewer": {[]string{"internal/testkit/testrun", "linearizability", "client/wire"}, none},
		"internal/testkit/wasmbuild":   {[]string{"internal/atomicfile"}, none},
		"internal/clienttest":          {none, none},
		"internal/routertest":          {none, none},
		"internal/archtest":            {none, none},
		"internal/atomicfile":          {none, none},
		// for the command lines of all programs
		"internal/cli":                 {[]string{"client/wire"}, []string{"github.com/alecthomas/kong"}},
		"internal/budget":              {none, none},
		"internal/testkit/browsertest": {none, []string{"github.com/chromedp"}},
		"shardrouter/txn":              {[]string{"internal/await", "internal/kv", "store", "client/wire"}, none},
		"internal/testkit/testcluster": {
			[]string{
				"client", "internal/testkit/memdir", "internal/testkit/memnet", "internal/network", "internal/node",
				"store",
			},
			none,
		},
		"internal/testkit/process":    {[]string{"client/wire", "internal/network"}, none},
		"internal/testkit/testcert":   {none, none},
		"internal/testkit/memdir":     {none, none},
		"internal/testkit/memnet":     {none, none},
		"internal/testkit/randomtest": {[]string{"internal/testkit/memnet"}, []string{"pgregory.net/rapid"}},
		"replica/recovery": {
			[]string{
				"internal/archive", "internal/kv", "internal/membership", "replica", "replica/raftstore", "store",
				"client/wire",
			},
			[]string{"github.com/hashicorp/raft"},
		},
		"internal/memlimit": {none, none},
	}
}

// ruleOf is the key in importRules that applies to a directory, "" if there is none.
func ruleOf(directory string) string {
	table := importRules()
	for ; directory != "."; directory = path.Dir(directory) {
		if _, ok := table[directory]; ok {
			return directory
		}
	}
	return ""
}

func checkImports(all []source) (violations []string) {
	for _, s := range all {
		from := ruleOf(s.directory())
		if from == "" {
			violations = append(violations, fmt.Sprintf(
				"%s: directory %s has no line in importRules(): add what it may import", s.name, s.directory()))
			continue
		}
		if s.isTest() {
			continue
		}
		may := importRules()[from]
		for _, i := range s.tree.Imports {
			imported := strings.Trim(i.Path.Value, `"`)
			switch {
			case imported == module || strings.HasPrefix(imported, module+"/"):
				directory := strings.TrimPrefix(imported, module+"/")
				if to := ruleOf(directory); to != from && !slices.Contains(may.ours, directory) {
					violations = append(violations,
						s.violation(i, fmt.Sprintf("%s may not import %s, only %q", from, directory, may.ours)))
				}
			case !strings.Contains(strings.Split(imported, "/")[0], "."): // the standard library
			case !slices.ContainsFunc(may.theirs, func(m string) bool { return within(imported, m) }):
				violations = append(violations, s.violation(i,
					fmt.Sprintf("%s may import only %q of other modules, not %s", from, may.theirs, imported)))
			}
		}
	}
	return violations
}

// within: is p the package or module m, or below it.
func within(p, m string) bool { return p == m || strings.HasPrefix(p, m+"/") }

func TestPackagesImportOnlyWhatTheyMay(t *testing.T) { checkRepository(t, checkImports) }

func TestForbiddenImportsAreReported(t *testing.T) {
	checkSnippets(t, checkImports, map[string]snippet{
		"store imports ours": {
			"store/a.go",
			`package store; import _ "github.com/kvorum/kvorum/internal/kv"`,
			"store may not import internal/kv",
		},
		"client imports the server": {
			"client/a.go",
			`package client; import _ "github.com/kvorum/kvorum/replica"`,
			"client may not import replica",
		},
		"handler imports peers": {
			"replica/a.go",
			`package replica; import _ "github.com/kvorum/kvorum/internal/peer"`,
			"replica may not import internal/peer",
		},
		"controller imports replica": {
			"replica/controller/a.go",
			`package controller; import _ "github.com/kvorum/kvorum/replica"`,
			"may not import replica",
		},
		"checker imports kvorum": {
			"linearizability/a.go",
			`package linearizability; import _ "github.com/kvorum/kvorum/client/wire"`,
			"may not import client/wire",
		},
		"checker imports others": {
			"linearizability/a.go", `package linearizability; import _ "pgregory.net/rapid"`, "not pgregory.net/rapid",
		},
		"transactions import kvorum": {
			"linearizability/transactions/a.go",
			`package transactions; import _ "github.com/kvorum/kvorum/store"`,
			"may not import store",
		},
		"router imports the node": {
			"shardrouter/a.go",
			`package shardrouter; import _ "github.com/kvorum/kvorum/internal/node"`,
			"may not import internal/node",
		},
		"new directory": {"unlisted/a.go", `package unlisted`, "unlisted has no line"},
		"prefix is not a directory": {
			"linearizability/a.go",
			`package linearizability; import _ "github.com/anishathalye/porcupine2"`,
			"not github.com/anishathalye/porcupine2",
		},
		"proxysync imports replica": {
			"shardrouter/proxysync/a.go",
			`package proxysync; import _ "github.com/kvorum/kvorum/replica"`,
			"may not import replica",
		},
		"allowed": {
			"internal/peer/a.go",
			`package peer; import (_ "github.com/kvorum/kvorum/internal/network"; _ "net/http")`,
			"",
		},
		"allowed third party": {"store/a.go", `package store; import _ "github.com/zeebo/xxh3"`, ""},
		"below itself": {
			"jepsen-lite/a.go",
			`package jepsenlite; import _ "github.com/kvorum/kvorum/jepsen-lite/internal/cluster"`,
			"",
		},
		"test": {"store/a_test.go", `package store; import _ "pgregory.net/rapid"`, ""},
	})
}

// checkRaftImports covers tests too: one that needs raft elsewhere tests the wrong layer.
func checkRaftImports(all []source) (violations []string) {
	for _, s := range all {
		if within(s.directory(), "replica") {
			continue
		}
		for _, i := range s.tree.Imports {
			p := strings.Trim(i.Path.Value, `"`)
			if within(p, "github.com/hashicorp/raft") || strings.HasPrefix(p, "github.com/hashicorp/raft-") {
				violations = append(violations,
					s.violation(i, "only replica/ imports hashicorp/raft: go through replica or replica/controller"))
			}
		}
	}
	return violations
}

func TestOnlyReplicaImportsRaft(t *testing.T) { checkRepository(t, checkRaftImports) }

func TestRaftImportsAreReported(t *testing.T) {
	checkSnippets(t, checkRaftImports, map[string]snippet{
		"raft": {"internal/node/a.go", `package node; import _ "github.com/hashicorp/raft"`, "internal/node/a.go:1"},
		"its log": {
			"shardrouter/a.go", `package shardrouter; import _ "github.com/hashicorp/raft-boltdb/v2"`, "only replica/",
		},
		"in a test": {
			"internal/node/a_test.go", `package node; import _ "github.com/hashicorp/raft"`, "only replica/",
		},
		"replica":    {"replica/controller/a.go", `package controller; import _ "github.com/hashicorp/raft"`, ""},
		"other name": {"internal/node/a.go", `package node; import _ "github.com/hashicorp/rafters"`, ""},
	})
}
