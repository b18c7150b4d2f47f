package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// Network is the network between the nodes, if it supports faults. Its members are the ids of the
// nodes. Clients, HAProxy and routers stay connected, because a test must notice if an isolated
// leader still answers them.
type Network interface {
	// Cut drops all packets on the links.
	Cut(ctx context.Context, links ...netns.Link) (NetworkFault, error)
	// Lose drops perMill of 1000 packets on each of the links.
	Lose(ctx context.Context, perMill int, links ...netns.Link) (NetworkFault, error)
	// Slow limits the bandwidth of the member's link.
	Slow(ctx context.Context, member string, kilobits int) (NetworkFault, error)
	// Reaches reports whether packets from one member arrive at another.
	Reaches(ctx context.Context, from, to string) (bool, error)
}

// NetworkFault is an active network fault.
type NetworkFault interface {
	Heal(ctx context.Context) error
	// Proof describes the effect of the fault. The error is an ErrNoProof if it had none.
	Proof(ctx context.Context) (string, error)
}

func partitions() []Nemesis {
	var all []Nemesis
	for _, p := range netns.Partitions() {
		all = append(all, Nemesis{
			Name:   "partition-" + p.Name,
			Family: "partition",
			Does:   p.About,
			Needs:  []Requirement{OwnNetwork},
			Nodes:  p.Least,
			Single: singlePartitions(p.Name),
			Scope:  AtNodes,
			Lasts:  2 * time.Second,
			Inject: partition(p),
		})
	}
	return all
}

// singlePartitions returns the value of Nemesis.Single for a kind of partition: the roles of the
// victim if the partition is a single fault that leaves a quorum, and otherwise nil. It leaves out
// "halves", because with three members that is the same as isolating one member.
func singlePartitions(name string) []Role {
	switch name {
	case "leader":
		return []Role{Leader}
	case "one":
		return []Role{Follower}
	case "mute", "deaf":
		return []Role{Leader, Follower}
	case "bridge": // with three members, only a single link is cut
		return []Role{Leader}
	}
	return nil
}

// partition cuts the network between the nodes until it is healed. The proof is that packets were
// dropped and that none passed.
func partition(p netns.Partition) func(context.Context, *Target, Injection) (*Fault, error) {
	return func(ctx context.Context, t *Target, b Injection) (*Fault, error) {
		victim, err := chooseVictim(ctx, t, b, p.Leads)
		if err != nil {
			return nil, err
		}
		members := ids(t.Nodes)
		b.Draw.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
		if at := slices.Index(members, victim.ID()); b.Aim != Either {
			// Some kinds of partition ignore the victim and use the order of the members. They
			// always cut a link of the first member, so move the victim to the front.
			members[0], members[at] = members[at], members[0]
		}
		links := p.Links(members, victim.ID())
		heal, err := cutLinks(ctx, t, links)
		if err != nil {
			return nil, err
		}
		return &Fault{Victims: victimsOf(links, members), Heal: func(ctx context.Context) (string, error) {
			proof, err := heal(ctx)
			return proof, errors.Join(err, waitReady(ctx, t.Nodes))
		}}, nil
	}
}

// cutLinks cuts the links and returns the function that heals the cut and proves that it took
// effect.
func cutLinks(ctx context.Context, t *Target, links []netns.Link) (func(context.Context) (string, error), error) {
	cut, err := t.Network.Cut(ctx, links...)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (string, error) {
		proof, counting := cut.Proof(ctx) // before the test packets below, which would be counted too
		probing := await.AllJoined(links, func(l netns.Link) error { return checkCut(ctx, t.Network, l) })
		healing := cut.Heal(ctx)
		err := errors.Join(counting, probing, healing)
		if healing == nil {
			err = errors.Join(err, await.AllJoined(links, func(l netns.Link) error {
				return waitConnected(ctx, t.Network, l)
			}))
		}
		return fmt.Sprintf("%s: %s, and at the end no probe passed", linksText(links), proof), err
	}, nil
}

// chooseVictim selects a node with the role that the schedule names, if it names one. Otherwise it
// selects the leader if leads is set. If leads is not set, it still selects the leader half of the
// time, because most bugs affect leaders, and otherwise a random replica.
func chooseVictim(ctx context.Context, t *Target, b Injection, leads bool) (Node, error) {
	if b.Aim != Either {
		return t.victimOfRole(ctx, b)
	}
	if leads || b.Draw.IntN(2) == 0 {
		return t.Leader(ctx, b.Shard)
	}
	return t.one(ctx, b)
}

// victimsOf returns the members that are at the end of the most cut links. This is the isolated
// member or, with halves, the smaller half.
func victimsOf(links []netns.Link, members []string) []string {
	ends := map[string]int{}
	for _, l := range links {
		ends[l.From]++
		ends[l.To]++
	}
	most := 0
	for _, n := range ends {
		most = max(most, n)
	}
	var all []string
	for _, m := range slices.Sorted(slices.Values(members)) {
		if ends[m] == most {
			all = append(all, m)
		}
	}
	return all
}

// linksText returns links as text: "a>b" for one direction, "a-b" for both.
func linksText(links []netns.Link) string {
	var all []string
	for _, l := range links {
		switch back := slices.Contains(links, netns.Link{From: l.To, To: l.From}); {
		case !back:
			all = append(all, l.From+">"+l.To)
		case l.From < l.To:
			all = append(all, l.From+"-"+l.To)
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// checkCut returns an ErrNoProof if packets still arrive over a cut link.
func checkCut(ctx context.Context, n Network, l netns.Link) error {
	passed, err := n.Reaches(ctx, l.From, l.To)
	if err == nil && passed {
		err = fmt.Errorf("%w: %s reaches %s all the same", ErrNoProof, l.From, l.To)
	}
	return err
}

// passesWithin is the time in which a test packet must arrive after a cut was healed. It is long
// because packets can be late on a busy host.
const passesWithin = 10 * time.Second

// waitConnected waits until packets arrive over a healed link.
func waitConnected(ctx context.Context, n Network, l netns.Link) error {
	ctx, cancel := context.WithTimeout(ctx, passesWithin)
	defer cancel()
	return cluster.WaitFor(ctx, fmt.Sprintf("%s to reach %s, now that the cut was healed",
		l.From, l.To), func(ctx context.Context) error {
		passed, err := n.Reaches(ctx, l.From, l.To)
		if err == nil && !passed {
			err = errors.New("no probe passed")
		}
		return err
	})
}
