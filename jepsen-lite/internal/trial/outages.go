package trial

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

// Outages has the length of the outages that one kind of nemesis caused, with victims of one role.
type Outages struct {
	Nemesis string            `json:"nemesis"`
	Role    nemesis.Role      `json:"role,omitempty"`
	Faults  int               `json:"faults"`
	Ways    map[string]Spread `json:"ways"` // by route: ThroughNodes or ThroughHAProxy
}

// Spread is the distribution of times in seconds.
type Spread struct {
	Median float64 `json:"median"`
	Worst  float64 `json:"worst"`
}

// TimesWithoutService summarizes the faults of one or more trials. It ignores faults without proof,
// and outages that another fault may have caused. So the figures for HAProxy can include fewer
// faults than those for the nodes.
func TimesWithoutService(trials ...[]InjectedFault) []Outages {
	type kind struct {
		nemesis string
		role    nemesis.Role
	}
	counts, times := map[kind]int{}, map[kind]map[string][]float64{}
	for _, faults := range trials {
		for i, s := range faults {
			ways := undisturbed(faults, i)
			if s.NotProved != "" || len(ways) == 0 {
				continue
			}
			k := kind{s.Nemesis, s.Role}
			if counts[k]++; times[k] == nil {
				times[k] = map[string][]float64{}
			}
			for way, seconds := range ways {
				times[k][way] = append(times[k][way], seconds)
			}
		}
	}
	all := []Outages{}
	for k, ways := range times {
		o := Outages{Nemesis: k.nemesis, Role: k.role, Faults: counts[k], Ways: map[string]Spread{}}
		for way, list := range ways {
			slices.Sort(list)
			middle := (list[(len(list)-1)/2] + list[len(list)/2]) / 2
			o.Ways[way] = Spread{Median: milli(middle), Worst: list[len(list)-1]}
		}
		all = append(all, o)
	}
	slices.SortFunc(all, func(a, b Outages) int {
		return cmp.Or(strings.Compare(a.Nemesis, b.Nemesis), -strings.Compare(string(a.Role), string(b.Role)))
	})
	return all
}

// undisturbed returns the outages that only fault i can have caused, by route to the cluster. In
// general, any other fault at the same time could have caused an outage too, because each node has
// replicas of several shards. The exception is a fault of HAProxy or the router, which cannot
// affect clients that talk to the nodes directly.
func undisturbed(faults []InjectedFault, i int) map[string]float64 {
	own, s := map[string]float64{}, &faults[i]
	for way, gap := range s.Without {
		end := max(s.Ended, gap.At+gap.Seconds) // the time without service may outlast the fault
		disturbed := false
		for j, o := range faults {
			meanwhile := j != i && o.Began <= end && o.Ended >= s.Began
			disturbed = disturbed ||
				(meanwhile && (s.Shard < 0 || o.Shard >= 0 || way == ThroughHAProxy || len(o.Victims) > 1))
		}
		if !disturbed {
			own[way] = gap.Seconds
		}
	}
	return own
}

// WriteOutages writes a Markdown table that is also readable in a terminal.
func WriteOutages(w io.Writer, all []Outages) error {
	const row = "| %-20s | %-8s | %7v | %9s | %9s | %9s | %9s |\n"
	var text strings.Builder
	fmt.Fprintf(&text, row, "fault", "at", "times", "nodes p50", "worst", "HAProxy p50", "worst")
	fmt.Fprintf(&text, "|%s\n", strings.Repeat("---|", 7))
	for _, o := range all {
		cells := []any{o.Nemesis, string(o.Role), o.Faults}
		for _, way := range []string{ThroughNodes, ThroughHAProxy} {
			s, measured := o.Ways[way]
			if !measured {
				cells = append(cells, "-", "-")
				continue
			}
			cells = append(cells, fmt.Sprintf("%.2f s", s.Median), fmt.Sprintf("%.2f s", s.Worst))
		}
		fmt.Fprintf(&text, row, cells...)
	}
	_, err := io.WriteString(w, text.String())
	return err
}
