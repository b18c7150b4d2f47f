package store

import "testing"

func TestNodeLeavesOnlyIfOthersStay(t *testing.T) {
	kinds := []CommandKind{CommandDrainNode, CommandRemoveNode}
	for _, first := range kinds {
		for _, second := range kinds {
			m := New()
			results, err := m.Apply(1, 1, AppendEntry(nil, Entry{Commands: []Command{
				{Kind: CommandInit, Identity: &Identity{Cluster: "c", ShardCount: 1, SlotFunction: LastByte}},
				{Kind: CommandRegisterNode, ClusterNode: &Node{Name: "a"}},
				{Kind: CommandRegisterNode, ClusterNode: &Node{Name: "b"}},
				{Kind: first, ClusterNode: &Node{Name: "a", Draining: true}, Staying: []string{"b"}},
				{Kind: second, ClusterNode: &Node{Name: "b", Draining: true}, Staying: []string{"a"}},
			}}))
			table, _ := m.View().Table()
			if err != nil || results[3].Code != OK || results[4].Code != PreconditionFailed ||
				!table.keeps([]string{"b"}) {
				t.Errorf("commands %d and %d: %v, %v, nodes %v", first, second, results, err, table.Nodes)
			}
		}
	}
}
