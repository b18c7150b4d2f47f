package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
)

// Readiness says whether a node serves requests.
type Readiness string

// The values of Readiness. They are shown to users as they are.
const (
	Ready       Readiness = "yes"
	NotReady    Readiness = "no"
	Starting    Readiness = "starting" // it answers, but has not opened its replicas
	Unreachable Readiness = "no answer"
)

// Node sums up one node and its replicas.
type Node struct {
	Name      string    `json:"name"`
	API       string    `json:"api"` // host:port
	Zone      string    `json:"zone,omitempty"`
	NonVoting bool      `json:"non_voting,omitempty"`
	Ready     Readiness `json:"ready"`
	Replicas  int       `json:"replicas"`
	Answering int       `json:"answering"` // number of replicas that answered; the fields below cover only these
	Leads     int       `json:"leads"`     // number of shards that the node leads
	Keys      uint64    `json:"keys"`
	Bytes     uint64    `json:"bytes"`
	Quota     uint64    `json:"quota"` // bytes
	Disk      string    `json:"disk"`  // ok, full or stalled
	Version   string    `json:"version"`

	whyUnreachable string
	lostData       bool
	ownReasons     []string // why the node as a whole is not ready
	reasons        byReason // why replicas are not ready, or could not be asked
}

// Nodes returns the nodes of a cluster, sorted by name. It includes the nodes in the slot table,
// and members of shards that have not registered in the table yet.
func Nodes(status wire.ClusterStatus) []*Node {
	nodes := []*Node{}
	find := func(name, api string) *Node {
		at := slices.IndexFunc(nodes, func(n *Node) bool { return n.Name == name })
		if at < 0 {
			at, nodes = len(nodes), append(nodes, &Node{Name: name, API: api, Ready: Ready, Disk: "ok"})
		}
		return nodes[at]
	}
	for _, n := range status.Table.Nodes {
		found := find(n.Name, n.APIAddress)
		found.Zone, found.NonVoting = n.Zone, n.NonVoting
	}
	for _, shard := range status.Shards {
		for _, replica := range slices.Concat(shard.Replicas, shard.ReadReplicas) {
			find(replica.ID, replica.APIAddress).add(shard.Shard, replica)
		}
	}
	isCutOff := len(status.Shards) > 0 && !slices.ContainsFunc(status.Shards, canHaveLeader)
	for _, state := range status.Nodes {
		n := find(state.Name, "")
		n.lostData = state.LostData
		switch {
		case state.Error != "":
			n.Ready, n.whyUnreachable = Unreachable, state.Error
		case !state.Joined:
			n.Ready = Starting
		case len(state.NotReady) > 0:
			n.Ready, n.ownReasons = NotReady, state.NotReady
		case n.Ready == Ready && isCutOff:
			n.Ready, n.ownReasons = NotReady, []string{"it reaches no shard with a majority of ready replicas"}
		}
	}
	slices.SortStableFunc(nodes, func(a, b *Node) int {
		return cmp.Or(len(a.Name)-len(b.Name), strings.Compare(a.Name, b.Name)) // n2 before n10
	})
	return nodes
}

// canHaveLeader reports whether a shard has a leader, or can elect one. If no shard can, the health
// checks of the nodes fail.
func canHaveLeader(shard wire.ShardStatus) bool {
	ready := 0
	for _, replica := range shard.Replicas {
		if replica.Status != nil && replica.Status.Ready {
			ready++
		}
	}
	return shard.Leader != "" || 2*ready > len(shard.Replicas)
}

func (n *Node) add(shard wire.Shard, replica wire.ReplicaStatus) {
	n.Replicas++
	s := replica.Status
	if s == nil {
		n.Ready = NotReady
		n.reasons.add(replica.Error, shard)
		return
	}
	if !s.Ready {
		n.Ready = NotReady
		n.reasons.add(strings.Join(s.NotReady, ", "), shard)
	}
	n.Answering++
	n.Keys, n.Bytes, n.Quota, n.Version = n.Keys+s.Keys, n.Bytes+s.Bytes, s.Quota, s.Version
	if s.Role == "leader" {
		n.Leads++
	}
	if s.Disk != "ok" {
		n.Disk = s.Disk
	}
}

// byReason groups shards by a message that applies to them.
type byReason struct {
	texts  []string // in the order in which they were first added
	shards map[string][]wire.Shard
}

func (b *byReason) add(text string, shard wire.Shard) {
	if b.shards == nil {
		b.shards = map[string][]wire.Shard{}
	}
	if len(b.shards[text]) == 0 {
		b.texts = append(b.texts, text)
	}
	b.shards[text] = append(b.shards[text], shard)
}
