// Package steps is the table of the protocols of kvorum, with their steps and the roles of nodes.
// Faults of the simulator aim at these. A step is recognized from outside the nodes: by a message,
// an entry of the Raft log, or a line that a node logs.
package steps

import (
	"slices"
	"strings"
)

// Protocol is a sequence of steps that nodes take together.
type Protocol struct {
	Name string
	// UsedBy names the workload features and the fault classes that make the protocol run. If it is
	// empty, the protocol runs in every seed.
	UsedBy []string
	// Frequent says that it runs many times a second.
	Frequent bool
	Steps    []Step
}

// Step is one moment of a protocol.
type Step struct {
	Name string // such as "split: release-part committed"; unique
	// Signal is the prefix of the signal text by which the step is recognized; see tap.Signal and
	// LogSignal.
	Signal string
	// Actor is the role of the node that takes the step, and Receiver is the role of the node that
	// gets its message. "" means no role.
	Actor, Receiver string
	// IsMessage says that the step is a message, which the network can delay or lose.
	IsMessage bool
}

// LogSignal, followed by the message of a line in a node's log, is the signal of that line.
const LogSignal = "log "

// Roles lists the roles in the steps of the protocol, sorted.
func (p Protocol) Roles() (roles []string) {
	for _, s := range p.Steps {
		roles = append(roles, s.Actor, s.Receiver)
	}
	slices.Sort(roles)
	return slices.DeleteFunc(slices.Compact(roles), func(role string) bool { return role == "" })
}

// All returns the steps of all protocols.
func All() (list []Step) {
	for _, p := range Protocols() {
		list = append(list, p.Steps...)
	}
	return list
}

// Named returns the step with this name.
func Named(name string) (s Step, ok bool) {
	if i := slices.IndexFunc(All(), func(s Step) bool { return s.Name == name }); i >= 0 {
		return All()[i], true
	}
	return Step{}, false
}

// Messages returns the names of the steps that are messages, among the steps selected by name. name
// is the name of a protocol or of a single step.
func Messages(name string) (names []string) {
	for _, s := range All() {
		if s.IsMessage && (s.Name == name || strings.HasPrefix(s.Name, name+": ")) {
			names = append(names, s.Name)
		}
	}
	return names
}

// IsPeerRequest reports whether the step is a request from one node to another.
func (s Step) IsPeerRequest() bool { return strings.HasPrefix(s.Signal, "request ") }

// IsRole reports whether any step has this role.
func IsRole(name string) bool { return slices.Contains(Protocol{Steps: All()}.Roles(), name) }

func (p Protocol) with(steps ...[]Step) Protocol {
	p.Steps = slices.Concat(steps...)
	for i := range p.Steps {
		p.Steps[i].Name = p.Name + ": " + p.Steps[i].Name
	}
	return p
}

func message(name, signal, from, to string) []Step {
	return []Step{{Name: name, Signal: signal, Actor: from, Receiver: to, IsMessage: true}}
}

// call is a request between nodes and its reply.
func call(name, request, from, to string) []Step {
	return append(message(name+" request", "request "+request, from, to),
		message(name+" reply", "reply "+request, to, from)...)
}

// clientCall is a request of a client and its reply.
func clientCall(request, server string) []Step {
	return append(message("client request", "client request "+request, "", server),
		message("client reply", "client reply "+request, server, "")...)
}

// entry returns the two steps of a log entry: when the leader first sends it, and when a majority
// has stored it. At the second step, the leader does not yet know that the entry is committed.
func entry(command, leader string) []Step {
	return []Step{
		{Name: command + " proposed", Signal: "proposed " + command, Actor: leader},
		{Name: command + " committed", Signal: "committed " + command, Actor: leader},
	}
}

func logged(name, line, role string) []Step {
	return []Step{{Name: name, Signal: LogSignal + line, Actor: role}}
}
