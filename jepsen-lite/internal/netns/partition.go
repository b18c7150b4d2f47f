package netns

// Link is one direction between two members.
type Link struct{ From, To string }

// Both returns the links and their opposite directions.
func Both(links ...Link) []Link {
	var both []Link
	for _, l := range links {
		both = append(both, l, Link{l.To, l.From})
	}
	return both
}

// Between returns all links between members of a and members of b, in both directions.
func Between(a, b []string) []Link {
	var links []Link
	for _, x := range a {
		for _, y := range b {
			links = append(links, Both(Link{x, y})...)
		}
	}
	return links
}

// Partition is one kind of network partition.
type Partition struct {
	Name  string
	About string
	Least int  // minimum number of members
	Leads bool // the victim must be a leader
	// Links returns the links to cut. If the partition has a single victim, it is victim. Otherwise
	// the order of the members decides, so shuffle them to get different cuts.
	Links func(members []string, victim string) []Link
}

// Partitions returns all kinds.
func Partitions() []Partition {
	order := func(cut func([]string) []Link) func([]string, string) []Link {
		return func(members []string, _ string) []Link { return cut(members) }
	}
	return []Partition{
		{Name: "one", About: "one member is cut off from all others", Least: 2, Links: One},
		{Name: "leader", About: "a leader is cut off from all others", Least: 2, Leads: true, Links: One},
		{Name: "halves", About: "two halves see nothing of each other", Least: 2, Links: order(Halves)},
		{Name: "mute", About: "nobody hears one member, it hears all", Least: 2, Links: Mute},
		{Name: "deaf", About: "one member hears nobody, all hear it", Least: 2, Links: Deaf},
		{
			Name:  "bridge",
			About: "two halves see nothing of each other, but one member sees both",
			Least: 3,
			Links: order(Bridge),
		},
		{Name: "ring", About: "each member sees only its two neighbours", Least: 4, Links: order(Ring)},
	}
}

// One isolates the victim in both directions.
func One(members []string, victim string) []Link {
	return Between([]string{victim}, others(members, victim))
}

// Halves separates the first half from the second. With an odd number of members, the second half
// is larger.
func Halves(members []string) []Link {
	half := len(members) / 2
	return Between(members[:half], members[half:])
}

// Mute cuts the packets that the victim sends.
func Mute(members []string, victim string) []Link {
	var links []Link
	for _, m := range others(members, victim) {
		links = append(links, Link{victim, m})
	}
	return links
}

// Deaf cuts the packets to the victim.
func Deaf(members []string, victim string) []Link {
	var links []Link
	for _, m := range others(members, victim) {
		links = append(links, Link{m, victim})
	}
	return links
}

// Bridge separates the members before the middle one from those after it. The middle one stays
// connected to all.
func Bridge(members []string) []Link {
	if len(members) < 3 {
		return nil
	}
	middle := len(members) / 2
	return Between(members[:middle], members[middle+1:])
}

// Ring leaves each member connected to two neighbours. With three or fewer members it cuts nothing.
func Ring(members []string) []Link {
	var links []Link
	for i, m := range members {
		for j := i + 2; j < len(members); j++ {
			if i == 0 && j == len(members)-1 {
				continue // neighbours, because the ring is closed
			}
			links = append(links, Both(Link{m, members[j]})...)
		}
	}
	return links
}

func others(members []string, victim string) []string {
	var rest []string
	for _, m := range members {
		if m != victim {
			rest = append(rest, m)
		}
	}
	return rest
}
