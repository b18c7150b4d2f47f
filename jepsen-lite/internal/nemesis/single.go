package nemesis

import (
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
)

// Role is the role of the victim in its shard when the fault begins.
type Role string

// Roles.
const (
	Leader   Role = "leader"
	Follower Role = "follower"
	Either   Role = ""
)

// Singles selects all nemeses that break one part and leave a quorum. They run one at a time, so
// that each outage has a known cause.
const Singles = "single"

// Single faults are held long enough that healing does not end an outage of the promised length
// (four election timeouts of 1 s), and that the absence of a follower can have an effect.
const (
	holdSingle   = 4500 * time.Millisecond
	holdFollower = 2 * time.Second
	// PauseBetweenSingles is the least time between two single faults.
	PauseBetweenSingles = time.Second
)

// singleFault is a nemesis and the role of its victim.
type singleFault struct {
	Nemesis
	role Role
}

// DrawSingles fills the time d with rounds. Each round has every single fault with each of its
// roles, in a new random order. noRoom lists the nemeses for which there was not enough time.
func DrawSingles(seed uint64, d time.Duration, shards int, from []Nemesis) (s Schedule, noRoom []string) {
	s = Schedule{Seed: seed, Time: testrun.Duration(d), Faults: []PlannedFault{}, OneAtATime: true}
	var all []singleFault
	for _, n := range from {
		for _, role := range n.Single {
			all = append(all, singleFault{n, role})
		}
	}
	draw := rand.New(rand.NewPCG(seed, 0x73696e676c65))
	at := firstFaultAt
	for first, full := true, false; !full && len(all) > 0; first = false {
		draw.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		for _, a := range all {
			hold := holdSingle
			if a.role == Follower || a.NoShard {
				hold = holdFollower
			}
			end := at + hold + a.Lasts
			if end > d {
				full = true
				if first {
					noRoom = append(noRoom, a.title())
				}
				continue
			}
			s.Faults = append(s.Faults, PlannedFault{
				Nemesis: a.Name, At: roundToTenths(at), For: roundToTenths(hold), Shard: a.shard(draw, shards), Aim: a.role, Draw: draw.Uint64() >> 12,
			})
			at = end + PauseBetweenSingles
		}
	}
	return s, noRoom
}

func (a singleFault) title() string {
	if a.role == Either {
		return a.Name
	}
	return a.Name + " at a " + string(a.role)
}
