// Package mutation tries to kill many mutants with little CPU time.
//
// All mutants are compiled into one build. An input is a seed of the simulator, or a seed of one of
// the random tests. Each input first runs once without a mutant. This baseline run shows that the
// input passes and, in the simulator, which mutants' changes it reaches. The input then runs with
// groups of those mutants. If a group passes, all its mutants have survived the input in a single
// run. If a group fails, its halves are tried, so that a mutant counts as killed only if it fails
// alone. Source: Dorfman, "The detection of defective members of large populations", 1943.
//
// Each run of the simulator is saved, so a later analysis of the same build does not repeat it.
//
// Start reading at Analysis.
package mutation
