package trial

import (
	"cmp"
	"fmt"
	"slices"

	lin "github.com/kvorum/kvorum/linearizability"
)

// leaders returns the changes of leaders, as the receipts of writes show them. A write is executed
// by the leader of its term, so the first acknowledged write of a term identifies the leader. A
// leader that executed no write is not in the list.
func leaders(operations []lin.Operation) []lin.Annotation {
	type term struct {
		shard uint32
		term  uint64
	}
	first := map[term]*lin.Operation{}
	for i := range operations {
		o := &operations[i]
		if o.Receipt == nil || !acknowledgedWrite(o) {
			continue
		}
		t := term{o.Receipt.Shard, o.Receipt.Term}
		if known := first[t]; known == nil || o.Return < known.Return {
			first[t] = o
		}
	}
	var changes []lin.Annotation
	for t, o := range first {
		changes = append(changes, lin.Annotation{Kind: "leader", Text: fmt.Sprintf("%s in term %d", o.Node, t.term), Node: fmt.Sprintf("shard %d", t.shard), Start: o.Return})
	}
	slices.SortFunc(changes, func(a, b lin.Annotation) int {
		return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.Node, b.Node))
	})
	return changes
}
