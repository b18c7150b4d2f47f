package nemesis

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/jepsen-lite/internal/dockernet"
	"github.com/kvorum/kvorum/jepsen-lite/internal/faultfs"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// Requirement is a property of the environment that some nemeses need.
type Requirement string

// Requirements.
const (
	Linux      Requirement = "linux"
	FUSE       Requirement = "fuse"
	HAProxy    Requirement = "haproxy"
	Engine     Requirement = "engine"
	Process    Requirement = "process"
	OwnNetwork Requirement = "network"
	Zones      Requirement = "zones"
)

// Requirements returns all requirements.
func Requirements() []Requirement {
	return []Requirement{Linux, FUSE, HAProxy, Engine, Process, OwnNetwork, Zones}
}

// Means describes the requirement for people.
func (n Requirement) Means() string {
	return map[Requirement]string{
		Linux:   "Linux's /proc, which tells if a process really stands still; of a container the engine tells",
		FUSE:    "a file system of our own under the data of processes: /dev/fuse, and root or the package fuse3",
		HAProxy: "HAProxy in front, with the clients going through it (--through haproxy; in containers always)",
		Engine:  "containers, which their engine can unplug (--target compose)",
		Process: "processes, which signals reach within milliseconds; an engine's do not (--target processes)",
		Zones:   "processes, which the run then starts in the zones a, b and c by turns (--target processes)",
		OwnNetwork: "a network for each node, in which single directions can be cut: " +
			"of processes root and the packages iproute2, nftables and util-linux; " +
			"of containers a kernel with nftables and an image that is made when it is needed",
	}[n]
}

// Environment describes where a run takes place.
type Environment struct {
	Containers   bool // not processes
	ThroughProxy bool // the clients go through HAProxy
	Nodes        int  // 0: not known yet
	// Rules checks whether network rules can be written for containers, and may build the image
	// that this needs. It is only called if a selected nemesis needs such rules. If Rules is nil,
	// dockernet.Possible is used, which builds nothing.
	Rules func() error
}

func (p Environment) rules() error {
	if p.Rules == nil {
		return dockernet.Possible()
	}
	return p.Rules()
}

// RulesAsked returns a function for Environment.Rules. It calls dockernet.Possible at most once,
// because that starts a container.
func RulesAsked() func() error { return sync.OnceValue(dockernet.Possible) }

// Missing returns the reason why the requirement is not met here, or "" if it is met.
func (p Environment) Missing(n Requirement) string {
	if p.Containers {
		switch n {
		case FUSE, Process, Zones:
			return "needs --target processes"
		case OwnNetwork:
			if err := p.rules(); err != nil {
				return "needs to write rules into the containers' network: " + err.Error()
			}
			return ""
		// The engine knows which containers are paused, and HAProxy is one of the containers.
		case Linux, HAProxy, Engine:
			return ""
		}
	}
	switch n {
	case Linux:
		if runtime.GOOS != "linux" {
			return "needs Linux's /proc, this is " + runtime.GOOS
		}
	case Engine:
		return "needs --target compose"
	case OwnNetwork:
		if err := netns.Possible(); err != nil {
			return "needs a network for each node: " + err.Error()
		}
	case FUSE:
		if err := faultfs.Possible(); err != nil {
			return "needs a file system of our own: " + err.Error()
		}
	case HAProxy:
		if _, err := process.FindHAProxy(); err != nil {
			return "needs HAProxy: " + err.Error()
		}
		if !p.ThroughProxy {
			return "needs --through haproxy: with --through nodes nothing stands in front"
		}
	}
	return ""
}

// MissingFor returns the reason why the nemesis cannot run here, or "" if it can. Reasons that
// apply to every host come first.
func (p Environment) MissingFor(n Nemesis) string {
	if reason := p.tooSmallFor(n); reason != "" {
		return reason
	}
	for _, need := range n.Needs {
		if reason := p.Missing(need); reason != "" {
			return reason
		}
	}
	return ""
}

// tooSmallFor returns the reason if there are too few nodes for the nemesis.
func (p Environment) tooSmallFor(n Nemesis) string {
	if p.Nodes > 0 && p.Nodes < n.Nodes {
		return fmt.Sprintf("needs at least %d nodes, there are %d: --nodes %d", n.Nodes, p.Nodes, n.Nodes)
	}
	return ""
}

// Select returns the nemeses that the user selected. list is "none", "all", "single", or a
// comma-separated list of names and families. With "all" and "single", nemeses that are not
// possible here are returned in leftOut, with the reason. If the user asked for such a nemesis
// explicitly, Select returns an error.
func (p Environment) Select(list string) (chosen []Nemesis, leftOut map[string]string, err error) {
	leftOut = map[string]string{}
	if list == "none" {
		return nil, leftOut, nil
	}
	if list == Singles {
		return p.singles(leftOut), leftOut, nil
	}
	asked := strings.Split(list, ",")
	all := slices.Contains(asked, "all")
	found := map[string]bool{}
	for _, n := range List() {
		if !all && !slices.Contains(asked, n.Name) && !slices.Contains(asked, n.Family) {
			continue
		}
		found[n.Name], found[n.Family] = true, true
		if all && n.Beyond != "" && !slices.Contains(asked, n.Name) && !slices.Contains(asked, n.Family) {
			leftOut[n.Name] = "is beyond what Raft promises: ask for it by name"
			continue
		}
		switch reason := p.MissingFor(n); {
		case reason == "":
			chosen = append(chosen, n)
		// A family may contain nemeses that need more nodes. They are left out.
		case all, p.tooSmallFor(n) != "" && !slices.Contains(asked, n.Name):
			leftOut[n.Name] = reason
		default:
			return nil, nil, fmt.Errorf("%s can't be done here: it %s", n.Name, reason)
		}
	}
	for _, word := range asked {
		if word != "all" && !found[word] {
			return nil, nil, unknownName(word)
		}
	}
	return chosen, leftOut, refuseMixture(chosen)
}

// refuseMixture refuses to combine faults that Raft does not promise to survive with other faults,
// because nobody could tell which one caused a violation.
func refuseMixture(chosen []Nemesis) error {
	beyond := slices.IndexFunc(chosen, func(n Nemesis) bool { return n.Beyond != "" })
	within := slices.IndexFunc(chosen, func(n Nemesis) bool { return n.Beyond == "" })
	if beyond >= 0 && within >= 0 {
		return fmt.Errorf(
			"%s is beyond what Raft promises, and a run of its own: leave it or the others, such as %s, out",
			chosen[beyond].Name, chosen[within].Name)
	}
	return nil
}

// singles returns all single faults that are possible here, and records the others in leftOut.
func (p Environment) singles(leftOut map[string]string) (chosen []Nemesis) {
	for _, n := range List() {
		if len(n.Single) == 0 {
			continue
		}
		if reason := p.MissingFor(n); reason != "" {
			leftOut[n.Name] = reason
			continue
		}
		chosen = append(chosen, n)
	}
	return chosen
}

func unknownName(word string) error {
	if word == Singles {
		return fmt.Errorf("%s can't be combined: its faults come one at a time", word)
	}
	for _, a := range Unavailable() {
		if word == a.Family {
			return fmt.Errorf("%s %s", a.Family, a.Reason)
		}
	}
	if word == "none" {
		return errors.New("none can't be combined with others")
	}
	return fmt.Errorf("no nemesis or family %q: jepsen-lite nemeses lists them", word)
}
