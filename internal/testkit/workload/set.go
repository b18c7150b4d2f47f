package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

const (
	setPrefix  = applicationPrefix + "set/"
	setWriters = 6
	setPause   = 200 * time.Millisecond // mean time between two operations of a writer
	// A writer keeps at most mostElements elements in the set, because other clients take backups
	// of all keys.
	mostElements = 50
	// The clients of the set are numbered from firstSetProgram on, so that their random numbers
	// differ from those of the Applications.
	firstSetProgram = 100
)

// Set is a workload on a set of keys in all shards. Writers add unique elements and delete some of
// them, while watchers follow the changes. Set is not one of the Applications, because its check
// needs a cluster that has recovered from all faults. Call StartWatchers, Write, Check and
// StopWatchers, in this order.
type Set struct {
	settings       Applications
	watchEndpoints []string

	stopWatchers context.CancelFunc
	watchers     sync.WaitGroup

	mu struct {
		sync.Mutex
		setHistory
		checking bool // Check has begun, so watchers no longer disconnect on purpose
	}
}

// SetCounts say how much the check of a Set proves.
type SetCounts struct {
	Adds     int `json:"adds"`    // acknowledged
	Deletes  int `json:"deletes"` // acknowledged
	Watchers int `json:"watchers"`
	Changes  int `json:"changes"` // total changes that the watchers saw after their initial state
	Gaps     int `json:"gaps"`    // gaps that forced a watcher to start over
}

// NewSet returns an empty set. It is written and read at the endpoints of the settings, and watched
// at each of watchEndpoints. Of the other settings it uses Seed, Credentials and Broken.
func NewSet(settings Applications, watchEndpoints []string) *Set {
	settings.Pause = setPause
	s := &Set{settings: settings, watchEndpoints: watchEndpoints}
	s.mu.elements = map[string]*element{}
	return s
}

// Write adds and deletes elements until ctx ends.
func (s *Set) Write(ctx context.Context) {
	var writers sync.WaitGroup
	defer writers.Wait()
	for i := range setWriters {
		p, err := s.settings.program(ctx, firstSetProgram+i)
		if err != nil {
			s.settings.Broken(err)
			return
		}
		writers.Go(func() {
			defer p.client.Close()
			s.write(p)
		})
	}
}

// write runs one writer. It deletes only elements whose add was acknowledged, and each of them only
// once. An add with an unknown outcome therefore cannot arrive after a delete, and each key has at
// most one put followed by one delete.
func (s *Set) write(p *application) {
	var own []string
	for n := 0; p.next(); n++ {
		if len(own) == mostElements || (len(own) > 0 && p.random.IntN(3) == 0) {
			i := p.random.IntN(len(own))
			s.delete(p, own[i])
			own = slices.Delete(own, i, i+1)
			continue
		}
		// The last byte selects the slot, and so the shard.
		key := fmt.Sprintf("%s%d-%d-%c", setPrefix, p.number, n, '0'+p.random.IntN('z'-'0'+1))
		if s.add(p, key) {
			own = append(own, key)
		}
	}
}

// add stores the key as its own value, and reports whether that was acknowledged.
func (s *Set) add(p *application, key string) bool {
	e := &element{}
	s.record(func(h *setHistory) { h.elements[key], e.add = e, h.beginWrite() })
	written, err := p.client.Put(context.Background(), key, []byte(key))
	p.check(err)
	s.record(func(h *setHistory) {
		h.endWrite(&e.add, client.OutcomeOf(err))
		e.revision = written.Revision
	})
	return err == nil
}

func (s *Set) delete(p *application, key string) {
	s.record(func(h *setHistory) { h.elements[key].delete = h.beginWrite() })
	_, err := p.client.Delete(context.Background(), key)
	p.check(err)
	outcome := client.OutcomeOf(err)
	if errors.Is(err, client.ErrNotFound) {
		outcome = wire.NotApplied
		p.Broken(fmt.Errorf("the acknowledged add of %s is lost: its delete did not find it", key))
	}
	s.record(func(h *setHistory) { h.endWrite(&h.elements[key].delete, outcome) })
}

func (s *Set) record(change func(*setHistory)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.mu.setHistory)
}

// Check reads the set, and reports what is wrong with it and with what the watchers saw. It waits
// until ctx ends for watchers that are behind. Call it when Write has returned and all faults are
// over.
func (s *Set) Check(ctx context.Context) (counts SetCounts) {
	s.mu.Lock()
	s.mu.checking = true
	s.mu.Unlock()
	for _, err := range s.awaitWatchers(ctx) {
		s.settings.Broken(err)
	}
	s.record(func(h *setHistory) { counts = h.counts() })
	return counts
}

// awaitWatchers waits until all watchers agree with the contents of the set, and returns the
// violations. It reads the set again in each round, because a write with an unknown outcome can
// still take effect.
func (s *Set) awaitWatchers(ctx context.Context) []error {
	p, err := s.settings.program(ctx, firstSetProgram+setWriters)
	if err != nil {
		return []error{err}
	}
	defer p.client.Close()
	var wrong, behind []error
	for {
		final, err := readSet(p)
		if err == nil {
			s.record(func(h *setHistory) { wrong, behind = h.wrong(final), h.behind(final) })
			if len(wrong) > 0 || len(behind) == 0 {
				return wrong
			}
		}
		if p.next() {
			continue
		}
		if len(behind) > 0 {
			return behind
		}
		return []error{fmt.Errorf("the final read failed: %w", err)}
	}
}

func readSet(p *application) (setState, error) {
	items := setState{}
	for item, err := range p.client.List(p.ctx, client.ListOptions{Prefix: setPrefix}) {
		if err != nil {
			return nil, err
		}
		items[item.Key] = newSetEvent(wire.EventPut, item)
	}
	return items, nil
}
