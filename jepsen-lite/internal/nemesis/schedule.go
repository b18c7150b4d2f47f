package nemesis

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
)

// Schedule lists the faults and their times. It is generated from a seed, and stored with the
// result of the run.
type Schedule struct {
	Seed uint64 `json:"seed"`
	// How long the clients work. They work somewhat longer if the last fault is not over.
	Time testrun.Duration `json:"time"`
	// OneAtATime makes every fault wait until the previous one is over and the cluster has been
	// healthy for a short time, even if it was in another shard.
	OneAtATime bool           `json:"one_at_a_time,omitempty"`
	Faults     []PlannedFault `json:"faults"`
}

// PlannedFault is a fault in the schedule. It begins at At, or when all colliding faults are over,
// if that is later.
type PlannedFault struct {
	Nemesis string           `json:"nemesis"`
	At      testrun.Duration `json:"at"`
	For     testrun.Duration `json:"for"`   // between the injection and the healing
	Shard   int              `json:"shard"` // the shard of the victims; -1 if the fault targets no shard
	Aim     Role             `json:"aim,omitempty"`
	Draw    uint64           `json:"draw"` // seed for random choices, such as the replica
}

// String returns the fault as text for people.
func (p PlannedFault) String() string {
	text := fmt.Sprintf("%6.1fs %s", time.Duration(p.At).Seconds(), p.Nemesis)
	if p.Aim != Either {
		text += " at a " + string(p.Aim)
	}
	if p.Shard >= 0 {
		text += fmt.Sprintf(" in shard %d", p.Shard)
	}
	return text + " for " + p.For.String()
}

// Times of a schedule. The first fault comes after the first acknowledged writes. Each fault begins
// with a healthy cluster, unless it overlaps the previous one.
const (
	firstFaultAt  = 2 * time.Second
	shortestHold  = 1500 * time.Millisecond // longer than an election takes
	longestHold   = 4 * time.Second
	shortestPause = 1 * time.Second
	longestPause  = 3 * time.Second
	// a fault that does not collide with the previous one overlaps it with a probability of
	// 1/overlapsOneIn
	overlapsOneIn = 2
)

// Draw generates a schedule of random faults for a run of length d. Every nemesis is used once
// before any is used again. noTime lists the nemeses that did not fit into the schedule.
func Draw(seed uint64, d time.Duration, shards int, from []Nemesis) (s Schedule, noTime []string) {
	s = Schedule{Seed: seed, Time: testrun.Duration(d), Faults: []PlannedFault{}}
	draw := rand.New(rand.NewPCG(seed, 0x6e656d65736973))
	drawn := map[string]bool{}
	var bag []Nemesis
	// a time after the previous fault, the middle of that fault, and its scope
	at, during, before := firstFaultAt, firstFaultAt, Whole
	for misses := 0; misses < len(from); {
		if len(bag) == 0 {
			bag = append(bag, from...)
			draw.Shuffle(len(bag), func(i, j int) { bag[i], bag[j] = bag[j], bag[i] })
		}
		n := bag[0]
		bag = bag[1:]
		begin, scope := at, n.Scope
		if !n.Scope.Collides(before) && draw.IntN(overlapsOneIn) == 0 {
			// use Whole so that the next fault does not overlap; it could collide with one of these
			// two
			begin, scope = during, Whole
		}
		p := PlannedFault{
			Nemesis: n.Name,
			At:      roundToTenths(begin),
			For:     roundToTenths(between(draw, shortestHold, longestHold)),
			Shard:   n.shard(draw, shards),
			Draw:    draw.Uint64() >> 12,
		}
		end := begin + time.Duration(p.For) + n.Lasts
		if end > d {
			misses++ // a shorter fault may fit
			continue
		}
		s.Faults = append(s.Faults, p)
		drawn[n.Name], misses = true, 0
		at, during, before = max(at,
			end+between(draw, shortestPause, longestPause)), begin+time.Duration(p.For)/2, scope
	}
	for _, n := range from {
		if !drawn[n.Name] {
			noTime = append(noTime, n.Name)
		}
	}
	return s, noTime
}

// shard selects a random shard.
func (n Nemesis) shard(draw *rand.Rand, shards int) int {
	if n.NoShard {
		return -1
	}
	return draw.IntN(shards)
}

func between(draw *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(draw.Int64N(int64(high-low)))
}

func roundToTenths(d time.Duration) testrun.Duration {
	return testrun.Duration(d.Round(100 * time.Millisecond))
}

// Write writes s as indented JSON.
func (s Schedule) Write(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(s)
}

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

// A single fault is held for longer than the longest outage that kvorum promises (four election
// timeouts of 1 s), so that healing cannot hide an outage that is too long. A fault at a follower
// is only held long enough to have an effect.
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

// DrawSingles generates a schedule of single faults for a run of length d. The schedule consists of
// rounds. Each round has every single fault with each of its roles, in a new random order. noTime
// lists the faults that did not fit into the first round.
func DrawSingles(seed uint64, d time.Duration, shards int, from []Nemesis) (s Schedule, noTime []string) {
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
					noTime = append(noTime, a.title())
				}
				continue
			}
			s.Faults = append(s.Faults, PlannedFault{
				Nemesis: a.Name,
				At:      roundToTenths(at),
				For:     roundToTenths(hold),
				Shard:   a.shard(draw, shards),
				Aim:     a.role,
				Draw:    draw.Uint64() >> 12,
			})
			at = end + PauseBetweenSingles
		}
	}
	return s, noTime
}

func (a singleFault) title() string {
	if a.role == Either {
		return a.Name
	}
	return a.Name + " at a " + string(a.role)
}
