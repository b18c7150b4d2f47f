package controller

import (
	"time"

	"github.com/kvorum/kvorum/store"
)

// expiryInterval is the time for each overdue row while clients write. To remove a row takes about
// a microsecond, so each replica spends 4 % of a core on it.
const expiryInterval = 25 * time.Microsecond

// expiryPace spreads the removal of very many rows over time. Without it each entry would remove
// store.MaxExpirations of them, which takes longer than the rest of a write.
type expiryPace struct {
	lastEntry time.Time
	wasTick   bool // the last entry had no other command
}

// next returns the store.Entry.ExpiryLimit for an entry that is proposed now; 0: none is needed.
func (p *expiryPace) next(now time.Time, commands []store.Command) uint64 {
	isTick := len(commands) == 1 && commands[0].Kind == store.CommandTick
	isIdle := isTick && p.wasTick
	limit := uint64(now.Sub(p.lastEntry) / expiryInterval)
	p.lastEntry, p.wasTick = now, isTick
	for i := range commands { // however fast rows are added, more are removed
		limit++
		if t := commands[i].Transaction; t != nil {
			limit += uint64(max(len(t.Then), len(t.Else)) + len(t.Keys))
		}
	}
	if isIdle || limit >= store.MaxExpirations {
		return 0
	}
	return limit
}

// expiryLimit returns the store.Entry.ExpiryLimit for the commands that are proposed now.
func (b *proposer) expiryLimit() uint64 {
	limit := b.pace.next(time.Now(), b.commands)
	if limit == 0 || !b.c.View().HasOverdueRows() || !b.c.MembersReadLogFormat() {
		return 0
	}
	return limit
}
