package workload

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/client/election"
)

const electionName = "leader-t"

// campaign leads for some time, again and again. f is shared by all candidates: a later leader must
// have a higher token.
func (f *fencing) campaign(p *application) {
	for n := 0; p.next(); n++ {
		value, before := fmt.Sprintf("%d-%d", p.number, n), f.begin()
		waiting, cancel := context.WithTimeout(p.ctx, 10*time.Second)
		leadership, err := election.Campaign(waiting, p.client, electionName, value, 2*time.Second)
		cancel()
		p.check(err)
		if err != nil {
			continue
		}
		p.succeeded(Elected)
		if err := f.got(leadership.Token(), before); err != nil {
			p.Broken(ElectionLeader.errorf("in an election: %v", err))
		}
		p.observeLeader(value)
		p.check(leadership.Resign(context.Background()))
	}
}

// observeLeader observes the election for some time while this program leads with a value. Its
// renewals must not look like new leaders.
func (p *application) observeLeader(own string) {
	leading, cancel := context.WithTimeout(p.ctx, time.Duration(p.random.IntN(3000))*time.Millisecond)
	defer cancel()
	last := ""
	for value, err := range election.Observe(leading, p.client, electionName) {
		p.check(err)
		if value == own && last == own {
			p.Broken(ElectionLeader.errorf("leader %s was observed twice in a row", own))
		}
		last = value
	}
}
