package results

// KillRate says how often default seeds or random tests have killed a mutant, and in how many runs.
type KillRate struct{ Kills, Runs int }

// Runs returns the number of seeds that were run with the mutant, plus the number that were skipped
// because they do not reach its change.
func (m Mutant) Runs() int { return m.Tried + m.Unreached }

// significance is so low that chance alone fails about one in a hundred searches for several
// hundred mutants.
const significance = 0.00002

// HasFallen reports whether runsWithoutKill further runs without a kill are too many to be
// explained by chance. It uses Fisher's exact test: it computes the probability that all kills
// would fall among the earlier runs if the rate had not changed.
func (r KillRate) HasFallen(runsWithoutKill int) bool {
	probability := 1.0
	for i := range r.Kills {
		probability *= float64(r.Runs-i) / float64(r.Runs-i+runsWithoutKill)
	}
	return probability < significance
}

// KillRates returns each mutant's kill rate by name, summed over its results up to its latest kill.
// Later results are left out, so that recording a regression does not lower the expected rate. Each
// commit counts only once.
func (c Checkout) KillRates() (map[string]KillRate, error) {
	all, err := ReadLines[Mutant](c.path(mutantsFile))
	type build struct{ name, commit string }
	counted, sums, rates := map[build]Mutant{}, map[string]KillRate{}, map[string]KillRate{}
	for _, m := range all {
		before, sum := counted[build{m.Name, m.Commit}], sums[m.Name]
		if m.Flags != "" || before.IsKilledByRandomInput() {
			continue
		}
		sum.Runs += m.Runs() - before.Runs()
		if m.IsKilledByRandomInput() {
			sum.Kills++
			rates[m.Name] = sum
		}
		counted[build{m.Name, m.Commit}], sums[m.Name] = m, sum
	}
	return rates, err
}
