package sim

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/model"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/oracles"
	"github.com/kvorum/kvorum/sim/internal/overlap"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/store"
)

// featurePeriods collects when each feature was in progress on one shard. Package overlap defines
// the features.
type featurePeriods struct {
	log  oracles.CommittedLog
	end  timeline.Time // the end of the run
	list []overlap.Period
}

// countOverlaps counts how often each pair of features was in progress at the same time on the same
// shard. It uses only what the simulator has observed from outside the nodes: logs, messages,
// requests and faults.
func (w *simulation) countOverlaps(logs oracles.CommittedLogs) overlap.Table {
	var all []overlap.Period
	for _, log := range logs {
		p := featurePeriods{log: log, end: w.Timeline.Now()}
		p.addEntries()
		p.addRetries(logs)
		p.addLocks()
		p.addSplits(logs)
		p.addElectionsAndMoves()
		p.addSnapshots(w.Tap.Messages())
		p.addReads(w.History.Ops)
		p.addCalls(w.Tap.Calls())
		p.addFaults(w.Journal.Recorder.Periods(), w.Tap.Messages())
		all = append(all, p.list...)
	}
	return overlap.Count(all)
}

func (p *featurePeriods) add(f overlap.Feature, from, to timeline.Time) {
	p.list = append(p.list, overlap.Period{Feature: f, Shard: p.log.Shard, From: from, To: to})
}

// firstCommit returns the time of the first commit in log, or the end of the run if there is none.
func (p *featurePeriods) firstCommit(log oracles.CommittedLog) timeline.Time {
	if len(log.Steps) == 0 {
		return p.end
	}
	return log.Entry(log.Steps[0].Index).Committed
}

func (p *featurePeriods) addEntries() {
	byKind := map[store.CommandKind]overlap.Feature{
		store.CommandDeletePrefix:   overlap.PrefixDelete,
		store.CommandRestore:        overlap.Restore,
		store.CommandPrepareRestore: overlap.Restore,
		store.CommandCreateToken:    overlap.Token,
		store.CommandRevokeToken:    overlap.Token,
		store.CommandPut:            overlap.Write,
		store.CommandDelete:         overlap.Write,
		store.CommandIncrement:      overlap.Write,
		store.CommandSetExpiry:      overlap.Write,
		store.CommandTransact:       overlap.Write,
	}
	for _, step := range p.log.Steps {
		e := p.log.Entry(step.Index)
		for _, c := range step.Commands {
			if f, isFeature := byKind[c.Kind]; isFeature {
				p.add(f, e.Sent, e.Committed)
			}
		}
		if slices.ContainsFunc(step.Changes, func(c model.Change) bool { return c.Kind == store.Expired }) {
			p.add(overlap.Expiry, e.Sent, e.Committed)
		}
	}
}

// addRetries adds a period for each repeated write, from its first attempt to its repetition. It
// reads the logs of all shards, because the first attempt may be in the log of the shard's parent.
func (p *featurePeriods) addRetries(logs oracles.CommittedLogs) {
	first := map[[2]string]timeline.Time{}
	for _, log := range logs {
		for _, step := range log.Steps {
			for i, c := range step.Commands {
				switch request := [2]string{c.IdempotencyKey + c.WriteID.String(), string(c.Key)}; {
				case step.Results[i].Replayed && log.Shard == p.log.Shard:
					p.add(overlap.Retry, first[request], log.Entry(step.Index).Committed)
				case c.IsRepeatable() && first[request] == 0:
					first[request] = log.Entry(step.Index).Sent
				}
			}
		}
	}
}

func (p *featurePeriods) addLocks() {
	for i, step := range p.log.Steps {
		if step.HasLocks && i+1 < len(p.log.Steps) {
			p.add(overlap.Lock, p.log.Entry(step.Index).Committed, p.log.Entry(p.log.Steps[i+1].Index).Committed)
		}
	}
}

func (p *featurePeriods) addSplits(logs oracles.CommittedLogs) {
	for _, parent := range logs {
		for _, child := range logs {
			part := parent.SplitSnapshots[child.Shard]
			if part != nil && (parent.Shard == p.log.Shard || child.Shard == p.log.Shard) {
				p.add(overlap.Split, parent.Entry(part.Index).Sent, p.firstCommit(child))
			}
		}
	}
}

// addElectionsAndMoves adds the periods of elections and of membership changes. It leaves out the
// first election, which every shard has.
func (p *featurePeriods) addElectionsAndMoves() {
	var members tap.Entry // the latest membership change
	for i, e := range p.log.Sent {
		if i > 0 && e.Term != p.log.Sent[i-1].Term && e.Election > 0 {
			p.add(overlap.Election, e.Election, e.Committed)
		}
		if members.HasLearners {
			p.add(overlap.Move, members.Sent, e.Committed)
		}
		if e.ChangesMembers {
			p.add(overlap.Move, e.Sent, e.Committed)
			members = e
		}
	}
}

func (p *featurePeriods) addSnapshots(messages []*traceviewer.Message) {
	sent := map[[2]string]timeline.Time{} // by sender and receiver
	for _, m := range messages {
		switch at := timeline.Time(m.Sent); {
		case m.Kind != traceviewer.Snapshot || m.Shard != p.log.Shard:
		case m.Reply:
			p.add(overlap.Snapshot, sent[[2]string{m.To, m.From}], at)
		default:
			sent[[2]string{m.From, m.To}] = at
			p.add(overlap.Snapshot, at, at) // there may be no reply
		}
	}
}

func (p *featurePeriods) addReads(history []lin.Operation) {
	for i := range history {
		if o := &history[i]; o.Kind == lin.Get && o.Receipt != nil && o.Receipt.Shard == uint32(p.log.Shard) {
			p.add(overlap.Read, timeline.Time(o.Call), timeline.Time(o.Return))
		}
	}
}

// addCalls adds the periods of watches, listings and backups. A call counts for every shard, except
// that a watch of one key counts only while the shard owns that key.
func (p *featurePeriods) addCalls(calls []*tap.Call) {
	byPath := map[string]overlap.Feature{
		"/v1/watch":  overlap.Watch,
		"/v1/kv":     overlap.Listing,
		"/v1/backup": overlap.Backup,
	}
	for _, c := range calls {
		path, rawQuery, _ := strings.Cut(c.Target, "?")
		f, isFeature := byPath[path]
		if !isFeature {
			continue
		}
		to := c.To
		if query, _ := url.ParseQuery(rawQuery); query.Has("key") {
			to = min(to, p.ownsUntil(query.Get("key")))
		}
		p.add(f, max(c.From, p.firstCommit(p.log)+1), to)
	}
}

// ownsUntil returns the time until which the shard owned the key, or 0 if it never did.
func (p *featurePeriods) ownsUntil(key string) timeline.Time {
	if split := p.log.SplitThatMoved(key); split != nil {
		return p.log.Entry(split.Index).Committed
	}
	if p.log.Final.Owned.Has(key) {
		return p.end
	}
	return 0
}

// addFaults adds the periods of faults on nodes that have a replica of the shard. It assumes that a
// node has a replica from the first to the last of the shard's Raft messages that the node sent or
// received.
func (p *featurePeriods) addFaults(periods []traceviewer.Period, messages []*traceviewer.Message) {
	first, last := map[string]int64{}, map[string]int64{}
	for _, m := range messages {
		if m.Shard == p.log.Shard {
			first[m.From], first[m.To] = cmp.Or(first[m.From], m.Sent), cmp.Or(first[m.To], m.Sent)
			last[m.From], last[m.To] = m.Sent, m.Sent
		}
	}
	for _, period := range periods {
		f := featureOfFault(period)
		if f == "" {
			continue
		}
		for node := range strings.SplitSeq(period.Node, ", ") {
			peer := cmp.Or(period.Peer, node)
			if first[node] > 0 && first[peer] > 0 {
				p.add(f, timeline.Time(max(period.From, first[node], first[peer])),
					timeline.Time(min(period.To, last[node], last[peer])))
			}
		}
	}
}

// featureOfFault returns the feature that the period counts as, or "" if there is none.
func featureOfFault(p traceviewer.Period) overlap.Feature {
	if p.State == traceviewer.Fault {
		return faults.FeatureOfClass(p.Text)
	}
	return map[traceviewer.State]overlap.Feature{
		traceviewer.Down:   overlap.NodeDown,
		traceviewer.Paused: overlap.Pause,
		traceviewer.Cut:    overlap.Partition,
	}[p.State]
}
