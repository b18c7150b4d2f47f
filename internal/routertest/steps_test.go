package routertest

import (
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// This file draws the faults that hit single steps of a protocol. See testcluster.CallFault for the
// names of the calls between servers.

// decisiveSteps are the steps of a transaction during which it holds locks.
var decisiveSteps = []string{"prepare", "commit", "commit", "decide", "decide", "finish", "finish", "finish"}

// stepsOfCalls lists the calls that a server makes for each kind of call of a client.
var stepsOfCalls = map[callKind][]string{
	singleCall:        {"key-stream", "key-stream", "watch", "leader"},
	concurrentCalls:   {"batch", "key-stream"},
	batchCall:         {"batch"},
	numberedBatchCall: {"batch"},
	transactionCall:   {"transact", "inspect", "prepare", "commit", "decide", "resolve", "resolve", "finish", "forget"},
	listCall:          {"scan", "recheck", "hold-for-listing", "hold-for-listing", "tick-at", "release-writes"},
	countCall:         {"scan", "recheck"},
	deletePrefixCall:  {"delete-prefix"},
}

// stepsOfSplit lists the calls that carry out a split.
var stepsOfSplit = []string{"prepare-split", "split", "advance-split", "release-part"}

// drawStepBurst draws a burst in which transactions compete with one other kind of call, while a
// step of the transactions fails again and again. The pace of the callers, the expiries and most
// delays are of the same size, so that they happen in every order. The receiver is a copy, so the
// mix of calls applies only to this burst.
func (d drawer) drawStepBurst() burst {
	scale := d.duration(5*time.Millisecond, 100*time.Millisecond)
	rival := oneOf(&d, singleCall, concurrentCalls, batchCall, numberedBatchCall, transactionCall,
		listCall, deletePrefixCall)
	d.callKinds = []callKind{transactionCall, transactionCall, transactionCall, transactionCall, rival, singleCall}
	d.transactionKeys, d.compareChance = oneOf(&d, 2, 3, 5), oneOf(&d, 0.3, 1)
	d.expiryChance, d.deadlineChance = oneOf(&d, 0, 0.9, 0.9), 0.9
	d.minExpiry, d.maxExpiry = scale, 5*scale
	d.routerChance = 0.6
	d.retryChance = 0.3 // the write id of a retrying client would hide a second execution

	calls := d.size(8, 20)
	b := burst{Pause: d.duration(time.Millisecond, 100*time.Millisecond)}
	b.Callers = several(4+d.below(5), func() []call {
		return several(calls, func() call { return d.drawCall(2 * scale) })
	})
	b.Callers = append(b.Callers, several(3, func() []call { return d.drawObserver(calls, scale) })...)
	f := fault{Kind: disturbCalls, Duration: 8 * time.Second}
	f.Calls = d.drawCallFaults(oneOf(&d, decisiveSteps...), scale)
	if d.chance(0.5) {
		steps := stepsOfCalls[oneOf(&d, transactionCall, rival, listCall)]
		f.Calls = append(f.Calls, d.drawCallFaults(oneOf(&d, steps...), scale)...)
	}
	b.Faults = []fault{f}
	return b
}

// drawObserver draws a caller that only lists all keys, and so sees a half-done transaction.
func (d *drawer) drawObserver(calls int, scale time.Duration) []call {
	return several(calls, func() call {
		return call{
			Kind:    listCall,
			Delay:   d.duration(scale/10, 4*scale),
			Server:  d.server(),
			Listing: client.ListOptions{Prefix: keyPrefix, Snapshot: d.chance(0.7)},
		}
	})
}

// drawSplitBurst draws a burst in which one kind of call meets a split, while the slot table
// reaches the router late. The callers are slow, so that any call may be the first to be refused.
func (d drawer) drawSplitBurst() burst {
	rival := oneOf(&d, batchCall, numberedBatchCall, transactionCall, listCall, countCall,
		deletePrefixCall, deletePrefixCall)
	d.callKinds = []callKind{transactionCall, rival}
	d.routerChance = 0.6

	b := burst{Pause: d.duration(time.Millisecond, 100*time.Millisecond)}
	b.Callers = several(3+d.below(3), func() []call {
		return several(15, func() call {
			c := d.drawCall(time.Millisecond)
			c.Delay = d.duration(3*time.Millisecond, 100*time.Millisecond)
			return c
		})
	})
	// The fault hits the replies, because a request for the next table is always waiting.
	late := testcluster.CallFault{
		Call: "table", OfReply: true, Share: 1, Delay: d.duration(100*time.Millisecond, 3*time.Second),
	}
	f := fault{Kind: disturbCalls, Duration: 4 * time.Second, Calls: []testcluster.CallFault{late}}
	if d.chance(0.3) {
		f.Calls = append(f.Calls, d.drawCallFaults(oneOf(&d, stepsOfSplit...), 50*time.Millisecond)...)
	}
	b.Faults = []fault{f, d.drawFault(split)}
	return b
}

// drawCallFaults draws the faults of one kind of call. Most messages that they hit are delayed by
// a small multiple of scale. Some are delayed for seconds, so that repairs run meanwhile.
func (d *drawer) drawCallFaults(name string, scale time.Duration) (faults []testcluster.CallFault) {
	if d.chance(0.5) {
		faults = append(faults, testcluster.CallFault{
			Call:      name,
			OfReply:   d.chance(0.7),
			Share:     0.3,
			Delay:     d.duration(2*time.Second, 6*time.Second),
			LostShare: 0.7,
		})
	}
	return append(faults, testcluster.CallFault{
		Call:      name,
		OfReply:   d.chance(0.2),
		Share:     oneOf(d, 0.3, 0.6, 1),
		Delay:     d.duration(2*scale, 8*scale),
		LostShare: oneOf(d, 0, 0, 0.2, 0.7),
	})
}
