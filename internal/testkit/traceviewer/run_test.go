package traceviewer

import (
	"fmt"
	"testing"

	lin "github.com/kvorum/kvorum/linearizability"
)

const ms = int64(1e6)

func put(at int64, node, key, value string, revision uint64) lin.Operation {
	return lin.Operation{
		Kind:    lin.Put,
		Key:     key,
		Input:   lin.Input{Value: value},
		Output:  lin.Output{Result: lin.OK, Revision: revision},
		Outcome: lin.Applied,
		Call:    at,
		Return:  at + 20*ms,
		Client:  1,
		Node:    node,
		Receipt: &lin.Receipt{},
	}
}

func get(at int64, node, key, value string, revision uint64) lin.Operation {
	o := put(at, node, key, "", revision)
	o.Kind, o.Client, o.Output.Value = lin.Get, 2, value
	if revision == 0 {
		o.Output.Result = lin.Absent
	}
	return o
}

// check lets the real checker find the failures of a run.
func (r *Run) check(t *testing.T) *Run {
	report := lin.Check(t.Context(), r.Operations, lin.Options{})
	r.Failures = append(r.Failures, Violations(&report, r.End)...)
	return r
}

// broadcast sends a request to all other nodes. Those that it reaches reply yes.
func (r *Run) broadcast(request Message) {
	for _, to := range r.Nodes {
		if to == request.From {
			continue
		}
		m := request
		m.To, m.Arrived = to, m.Sent+6*ms
		for _, p := range r.Periods {
			if p.State == Cut && p.Node == m.From && p.Peer == to && p.covers(m.Sent) {
				m.Arrived = 0
			}
		}
		r.Messages = append(r.Messages, &m)
		if reply := m; m.Arrived > 0 {
			reply.Reply, reply.Yes, reply.From, reply.To, reply.Sent, reply.Arrived = true, true, to, m.From,
				m.Arrived+2*ms, m.Arrived+8*ms
			r.Messages = append(r.Messages, &reply)
		}
	}
}

// staleRead is a run in which the leader n1 is cut off, and answers a read after n2 has replaced
// it. Later n3 exits.
func staleRead(t *testing.T) *Run {
	r := &Run{
		Title:   "An example",
		Verdict: "failed",
		End:     6000 * ms,
		Nodes:   []string{"n1", "n2", "n3"},
		Periods: []Period{
			{Subject: Subject{State: Leader, Node: "n1"}, From: 300 * ms, To: 3000 * ms, Term: 2},
			{Subject: Subject{State: Leader, Node: "n2"}, From: 2520 * ms, To: Open, Term: 3},
			{Subject: Subject{State: Leader, Node: "n3", Shard: 1}, From: 400 * ms, To: 5000 * ms, Term: 7},
			{Subject: Subject{State: Fault, Node: "n1"}, From: 2200 * ms, To: 4000 * ms, Text: "isolate"},
			{Subject: Subject{State: Down, Node: "n3"}, From: 5000 * ms, To: Open, Text: "exits with code 2"},
		},
	}
	for _, link := range [][2]string{{"n1", "n2"}, {"n1", "n3"}, {"n2", "n1"}, {"n3", "n1"}} {
		r.Periods = append(r.Periods, Period{
			Subject: Subject{State: Cut, Node: link[0], Peer: link[1]},
			From:    2200 * ms,
			To:      4000 * ms,
		})
	}
	write := func(o lin.Operation, term uint64) {
		r.Operations = append(r.Operations, o)
		r.broadcast(Message{
			Kind:  Entries,
			From:  o.Node,
			Term:  term,
			First: o.Output.Revision,
			Last:  o.Output.Revision,
			Sent:  o.Call + 3*ms,
		})
	}
	for i := range 6 {
		write(put(int64(1450+100*i)*ms, "n1", "size", fmt.Sprint(i), uint64(1+i)), 2)
	}
	write(put(2080*ms, "n1", "colour", "red", 7), 2)
	r.broadcast(Message{Kind: Heartbeat, From: "n1", Term: 2, Sent: 2400 * ms})
	r.broadcast(Message{Kind: Vote, From: "n2", Term: 3, Sent: 2500 * ms})
	write(put(2680*ms, "n2", "colour", "green", 9), 3)
	r.Operations = append(r.Operations, get(2820*ms, "n1", "colour", "red", 7))
	write(put(2920*ms, "n2", "size", "6", 10), 3)
	r.Failures = []Failure{{Check: "exit", Detail: "n3 ended with a panic", At: 5000 * ms}}
	return r.check(t)
}
