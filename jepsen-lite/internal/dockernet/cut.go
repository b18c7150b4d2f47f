package dockernet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// Fault drops packets on some links until it is healed.
type Fault struct {
	Links   []netns.Link
	PerMill int // drop this many of 1000 packets; 1000: all

	network *Network
	table   string   // a separate table, so that removing it does not affect other faults
	at      []string // members at which packets are dropped

	mu     sync.Mutex
	last   []Count // counters when the fault was healed
	healed bool
}

// Count is the number of packets on one link.
type Count struct{ Dropped, Passed int64 }

// Cut drops all packets on the links. Each link is one direction. Faults add up.
func (n *Network) Cut(ctx context.Context, links ...netns.Link) (*Fault, error) {
	return n.Lose(ctx, 1000, links...)
}

// Lose drops perMill of 1000 packets on each of the links, at random.
func (n *Network) Lose(ctx context.Context, perMill int, links ...netns.Link) (*Fault, error) {
	if len(links) == 0 || perMill < 1 || perMill > 1000 {
		return nil, fmt.Errorf("dockernet: %d of 1000 packets on %d links is no fault", perMill, len(links))
	}
	addresses, err := n.addresses(ctx, links)
	if err != nil {
		return nil, err
	}
	f := &Fault{Links: slices.Clone(links), PerMill: perMill, network: n, at: ends(links)}
	f.table = fmt.Sprintf("kvorum_%d", n.add(f))
	err = await.AllJoined(f.at, func(member string) error {
		_, err := n.runIn(ctx, member, f.write(member, addresses))
		return err
	})
	if err != nil {
		return nil, errors.Join(err, f.Heal(ctx))
	}
	return f, nil
}

// ends returns the members at which the links end.
func ends(links []netns.Link) []string {
	var at []string
	for _, l := range links {
		at = append(at, l.To)
	}
	slices.Sort(at)
	return slices.Compact(at)
}

func (n *Network) addresses(ctx context.Context, links []netns.Link) (map[string]string, error) {
	addresses := map[string]string{}
	for _, l := range links {
		for _, member := range []string{l.From, l.To} {
			// Look up the receiver too, to check that it is in the network, because the packets are
			// dropped at the receiver.
			if addresses[member] != "" {
				continue
			}
			var err error
			if addresses[member], err = n.address(ctx, member); err != nil {
				return nil, err
			}
		}
	}
	return addresses, nil
}

// write returns the script that activates the rules of a member.
func (f *Fault) write(member string, addresses map[string]string) string {
	return "nft -f - <<'RULES'\n" + f.rules(member, addresses) + "RULES\n"
}

// rules returns one nftables table, which is activated atomically. Packets that the first chain
// drops do not reach the second.
func (f *Fault) rules(member string, addresses map[string]string) string {
	var counters, drop, pass strings.Builder
	for i, l := range f.Links {
		if l.To != member {
			continue
		}
		fmt.Fprintf(&counters, "\tcounter dropped%d {}\n\tcounter passed%d {}\n", i, i)
		fmt.Fprintf(&drop, "\t\tip saddr %s %scounter name dropped%d drop\n",
			addresses[l.From], netns.Chance(f.PerMill), i)
		fmt.Fprintf(&pass, "\t\tip saddr %s counter name passed%d\n", addresses[l.From], i)
	}
	return fmt.Sprintf("table ip %s {\n%s\tchain cut {\n\t\ttype filter hook input priority 0; policy accept;\n%s\t}\n"+
		"\tchain beyond {\n\t\ttype filter hook input priority 10; policy accept;\n%s\t}\n}\n",
		f.table, &counters, &drop, &pass)
}

// Counts returns the number of packets on each link so far. During a cut, none may have passed. If
// none were dropped, nobody tried to use the link.
func (f *Fault) Counts(ctx context.Context) ([]Count, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.last != nil {
		return slices.Clone(f.last), nil
	}
	return f.count(ctx, "")
}

// count reads all counters of the fault. It also runs the script then in the network of each
// member, after reading that member's counters.
func (f *Fault) count(ctx context.Context, then string) ([]Count, error) {
	counts := make([]Count, len(f.Links))
	err := await.AllJoined(f.at, func(member string) error {
		text, err := f.network.runIn(ctx, member, "nft -j list counters table ip "+f.table+"\n"+then)
		if err != nil {
			return err
		}
		return f.read(member, text, counts)
	})
	return counts, err
}

// read stores the counters of the links that end at the member.
func (f *Fault) read(member, text string, counts []Count) error {
	packets, err := netns.Packets(text)
	if err != nil {
		return err
	}
	for i, l := range f.Links {
		if l.To != member {
			continue
		}
		dropped, is := packets[fmt.Sprint("dropped", i)]
		passed, too := packets[fmt.Sprint("passed", i)]
		if !is || !too {
			return fmt.Errorf("dockernet: the counters of %v are not there", l)
		}
		counts[i] = Count{dropped, passed}
	}
	return nil
}

// Heal ends the fault. It does nothing if the fault has already ended. It also succeeds if a
// container has exited; the counters are lost in that case.
func (f *Fault) Heal(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.healed {
		return nil
	}
	// Add the table before deleting it, so that the script also succeeds if the table does not
	// exist.
	remove := fmt.Sprintf("nft 'add table ip %s; delete table ip %s'\n", f.table, f.table)
	counts, err := f.count(ctx, remove)
	if err == nil {
		f.last = counts
	} else if err = await.AllJoined(f.at, func(member string) error {
		return f.network.undo(ctx, member, remove)
	}); err != nil {
		return err
	}
	f.healed = true
	f.network.remove(f)
	return nil
}
