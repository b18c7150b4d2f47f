// Package mutation tries to kill many mutants with little CPU time.
//
// All mutants are compiled into one build. Each seed first runs once without a mutant. This
// baseline run shows that the seed passes, and which mutants' changes it reaches. The seed is then
// run only with those mutants. Each run is saved, so a later analysis of the same build does not
// repeat any seed.
//
// Start reading at Analysis.
package mutation
