package workload

import (
	"errors"
	"time"

	"github.com/kvorum/kvorum/client"
)

// patientSilence is longer than the time between two heartbeats of a watch. The usual client of a
// program gives up earlier and connects again, which would hide a stream that has fallen silent.
const patientSilence = 11 * time.Second

// follow passes the events of a prefix to see, until see reports false or the watch fails. It
// begins after a position, or with the present state if that is "". It returns the position after
// which the next watch goes on, or "" if that must begin anew.
func (p *application) follow(prefix, after string, see func(client.Event) bool) string {
	for event, err := range p.client.Watch(p.ctx, client.WatchOptions{Prefix: prefix, After: after, Previous: true}) {
		if err != nil {
			p.check(err)
			if errors.Is(err, client.ErrWatchGap) {
				return ""
			}
			break
		}
		if event.ID != "" {
			after = event.ID
		}
		if !see(event) {
			break
		}
	}
	return after
}
