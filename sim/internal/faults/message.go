package faults

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/steps"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// These faults affect single messages. They make rare code paths common while the cluster continues
// to work. FoundationDB achieves the same with BUGGIFY, which is compiled into the server.
const (
	lateMessage = "late-message"
	lostMessage = "lost-message"
)

func messageFaults() map[string]class {
	draw := func(id string) func(*schedule.Drawer) schedule.Fault {
		return func(d *schedule.Drawer) schedule.Fault {
			for {
				p := drawProtocol(d)
				if step := oneOf(d, p.Steps...); step.IsMessage {
					return drawMessageFault(d, id, p, step)
				}
			}
		}
	}
	return map[string]class{
		lateMessage: {
			line: "messages of one step of a protocol arrive late, also after their sender has given up; " +
				"other connections work",
			tier: Tolerated, draw: draw(lateMessage),
			inject: func(inj *injection) func() {
				return inj.disturbMessages(inj.fault.Mode, vnet.Fate{Delay: seconds(inj.fault.Amount)})
			},
		},
		lostMessage: {
			line: "a connection is reset before, within or right after the message of one step of a protocol, " +
				"such as the reply to a request that has taken effect",
			tier: Tolerated, draw: draw(lostMessage),
			inject: func(inj *injection) func() {
				return inj.disturbMessages(inj.fault.Mode, vnet.Fate{Reset: true, Delivered: inj.fault.Amount})
			},
		},
	}
}

// drawMessageFault generates a fault that delays or loses the messages of one step. If the protocol
// runs frequently, the fault hits only some of the messages, so that clients still make progress.
func drawMessageFault(d *schedule.Drawer, id string, p steps.Protocol, step steps.Step) schedule.Fault {
	f := schedule.Fault{
		ID:     id,
		Mode:   step.Name,
		For:    d.Share(0.4, 0.9),
		Bytes:  oneOf[int64](d, 1, 2),
		Amount: oneOf(d, 0, 0, 0.5, 0.95, 1),
	}
	if id == lateMessage { // some delays are shorter than the timeouts of nodes and clients, and some are longer
		f.Amount = oneOf(d, 0.03, 0.15, 0.6, 1.3, 2.5)
	}
	if isShort := id == lateMessage && f.Amount < 0.2; p.Frequent && !isShort {
		f.Bytes = oneOf[int64](d, 2, 4, 8)
	}
	switch {
	case p.Name == steps.Init:
		f.For, f.Amount = schedule.Duration(time.Second), min(f.Amount, 1)
	case d.IntN(4) == 0 || (len(p.UsedBy) == 0 && p.Name != "write"):
		// limit the fault to one node, because Raft needs a working majority
		f.Nodes, f.For = d.OneNode(), d.Share(0.2, 0.5)
	}
	return f
}

// drawUnreliableProtocol delays or loses a small fraction of all messages of a protocol. A single
// run thus exercises the error paths of many steps, alone and in combination.
func drawUnreliableProtocol(d *schedule.Drawer, p steps.Protocol) []schedule.Fault {
	late := schedule.Fault{
		ID:     lateMessage,
		Mode:   p.Name,
		At:     d.Share(0.15, 0.3),
		For:    d.Share(0.4, 0.7),
		Bytes:  oneOf[int64](d, 6, 16),
		Amount: oneOf(d, 0.2, 0.5, 1.3),
	}
	lost := late
	lost.ID, lost.Bytes, lost.Amount = lostMessage, oneOf[int64](d, 4, 8, 16), oneOf(d, 0, 0, 0.5, 1)
	return []schedule.Fault{late, lost}
}

// drawLaggingReplicas delays the log entries that are sent to one follower, while the follower's
// other messages arrive on time.
func drawLaggingReplicas(d *schedule.Drawer) []schedule.Fault {
	return []schedule.Fault{{ID: lateMessage, Mode: "replication: entries", Nodes: []string{"follower:" + busyShard},
		At: d.Share(0.2, 0.6), For: d.Share(0.25, 0.4), Bytes: 2, Amount: oneOf(d, 0.1, 0.2)}}
}

// disturbMessages applies fate to the messages of the named step or protocol. Each message is hit
// with a probability of 1/n, where n is the fault's Bytes. If the fault names nodes, only messages
// from or to those nodes are hit.
func (inj *injection) disturbMessages(name string, fate vnet.Fate) (end func()) {
	hit := steps.Messages(name)
	rule := cluster.MessageRule(func(sent string, from, to *cluster.Node) {
		involved := len(inj.nodes) == 0 || slices.Contains(inj.nodes, from) || slices.Contains(inj.nodes, to)
		if slices.Contains(hit, sent) && involved && inj.draw.Int64N(max(1, inj.fault.Bytes)) == 0 {
			inj.Events.Fate = fate
			inj.countEffect()
			inj.Journal.Reach(FaultAt(sent))
		}
	})
	return inj.Events.OnMessage(rule)
}

// FaultAt returns the name of the probe that counts the faults injected at a step.
func FaultAt(step string) string { return "fault at " + step }
