// Package lab runs many simulations: a range of seeds (Campaign), a search for a seed that kills a
// mutant (Hunt), and the search for a short schedule with the same failure (Shrink). It also writes
// and reads the directories of runs.
//
// Start reading at Lab, which holds the compiled programs.
package lab
