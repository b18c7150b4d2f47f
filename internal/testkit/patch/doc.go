// Package patch applies unified diffs to the sources of kvorum and of its dependencies during a
// build. The files of the project and the module cache do not change.
//
//	# any comment
//	--- a/replica/controller/reads.go
//	+++ b/replica/controller/reads.go
//	@@ -60,7 +60,6 @@
//
// A path is relative to the project, or begins with the import path of a module that go.mod
// requires, such as a/github.com/hashicorp/raft/raft.go. The output of git diff and diff -u can be
// read.
//
// The old lines of a hunk must match exactly; only their line number may differ. Any other mismatch
// is an error. Other libraries are less strict: github.com/bluekeyes/go-gitdiff ignores text
// between files, for example. Strictness matters because if a part of a patch were silently
// skipped, the mutant would seem impossible to kill.
//
// Start reading at Parse and Tree.
package patch
