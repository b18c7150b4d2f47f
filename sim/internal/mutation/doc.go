// Package mutation tries to kill many mutants with little CPU time.
//
// All mutants are in one build. Each seed runs once without a mutant. This baseline shows that the
// seed is good, and which mutants it reaches; only those run with it. Each run is saved, so a later
// analysis of the same build repeats no seed.
//
// Start reading at Analysis.
package mutation
