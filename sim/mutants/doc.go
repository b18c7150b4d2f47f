// Package mutants holds patches that each put one bug into kvorum or one of its dependencies. A
// test tool is as good as the number of these bugs that it finds. Each patch begins with:
//
//	# breaks: the promise that it breaks
//	# class: raft, disk, read, outcome or store
//	# killed-by: a Go test or a schedule file, in case that no default seed kills it (optional)
//	# visible: what a client would notice (optional, only for readers)
//
// The patches in wild/ remove protection against known bugs of hashicorp/raft. The patches in
// harmless/ break nothing: a tool that reports a bug in them is wrong. The patches in blind/ were
// written without knowledge of the simulator and the tests.
//
// Start reading at Read.
package mutants
