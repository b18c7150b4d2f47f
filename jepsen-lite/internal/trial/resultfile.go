package trial

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// Full is the content of result.json: the result with every fault.
type Full struct {
	*Result
	Faults []InjectedFault `json:"faults"`
}

// Load reads the result from the directory of a trial.
func Load(directory string) (Full, error) {
	var f Full
	content, err := os.ReadFile(filepath.Join(directory, ResultFile))
	if err == nil {
		err = json.Unmarshal(content, &f)
	}
	if err == nil && (f.Result == nil || f.Verdict == "") {
		err = fmt.Errorf("no result of a trial")
	}
	if err != nil {
		return f, fmt.Errorf("%s: %w", directory, err)
	}
	return f, nil
}

func (r *Result) write(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(Full{r, r.faults})
}

// headline returns the first line of the report if the verdict on the trial differs from that on
// the history: the verdict and its reason. Otherwise it returns "".
func (r *Result) headline() string {
	if r.Verdict == Verdict(r.Report.Verdict) && len(r.Findings) == 0 {
		return ""
	}
	return strings.TrimSuffix(fmt.Sprintf("%s: %s",
		r.Verdict, strings.Join(append(append([]string(nil), r.Findings...), r.Doubts...), "; ")), ": ")
}

// details returns the parts of the report that the history does not contain: the parameters of the
// run, the other checks, each fault with its proof, and the table of outages.
func (r *Result) details() string {
	var text strings.Builder
	fmt.Fprintf(&text, "jepsen-lite, seed %d, target %s, through %s, %.0f s.\n", r.Seed, r.Target, r.Through, r.Seconds)
	if r.NoReplay != "" {
		fmt.Fprintf(&text, "Not judged by the order of the commits: %s.\n", r.NoReplay)
	} else {
		fmt.Fprintf(&text, "%d weak reads (bounded and stale) judged by the order of the commits.\n", r.WeakReads)
	}
	for _, s := range r.faults {
		fmt.Fprintf(&text, "%7.1f s to %.1f s  %s: %s", s.Began, s.Ended, s.Nemesis, strings.Join(s.Victims, ", "))
		for _, said := range []string{s.Proof, s.NotProved, s.NotHealed} {
			if said != "" {
				text.WriteString("; " + said)
			}
		}
		text.WriteByte('\n')
	}
	if len(r.Outages) == 0 {
		return text.String()
	}
	text.WriteString("\nTime without service, for each fault the longest from its injection, or a later write, " +
		"to its shard's next acknowledged write. A fault at a node hits its replicas of all shards; " +
		"\"at\" says what the node was in the fault's shard, and it may have led others too:\n\n")
	if err := WriteOutages(&text, r.Outages); err != nil {
		panic(err) // a strings.Builder returns no errors
	}
	return text.String()
}
