package results

// KillRate says how often default seeds have killed a mutant, and in how many runs.
type KillRate struct{ Kills, Runs int }

// Runs counts the seeds that were tried, and those that would not have reached the mutant.
func (m Mutant) Runs() int { return m.Tried + m.Unreached }

// significance is low because hundreds of mutants are tested at once.
const significance = 0.001

// HasFallen reports whether chance does not explain so many further runs without a kill. It is
// Fisher's exact test: the probability that all kills are among the earlier runs.
func (r KillRate) HasFallen(runsWithoutKill int) bool {
	probability := 1.0
	for i := range r.Kills {
		probability *= float64(r.Runs-i) / float64(r.Runs-i+runsWithoutKill)
	}
	return probability < significance
}

// KillRates returns, by name, the sum of each mutant's results up to its latest kill. Later ones
// are left out, so that recording a loss does not make it acceptable. Each commit counts once.
func (c Checkout) KillRates() (map[string]KillRate, error) {
	all, err := ReadLines[Mutant](c.path(mutantsFile))
	type build struct{ name, commit string }
	counted, sums, rates := map[build]Mutant{}, map[string]KillRate{}, map[string]KillRate{}
	for _, m := range all {
		before, sum := counted[build{m.Name, m.Commit}], sums[m.Name]
		if m.Flags != "" || before.Status() == Killed {
			continue
		}
		sum.Runs += m.Runs() - before.Runs()
		if m.Status() == Killed {
			sum.Kills++
			rates[m.Name] = sum
		}
		counted[build{m.Name, m.Commit}], sums[m.Name] = m, sum
	}
	return rates, err
}
