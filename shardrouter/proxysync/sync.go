package proxysync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/shardrouter"
)

// Directory has the slot table: see shardrouter.Directory.
type Directory interface {
	Table() (wire.Table, <-chan struct{})
	Hangs(ctx context.Context, node string, timeout time.Duration) bool
}

// Leaders reports new leaders: see shardrouter.Leaders.
type Leaders interface {
	Watch(ctx context.Context, tell func(shardrouter.Leader))
}

// Config says where HAProxy is.
type Config struct {
	Socket Socket
	Zone   string // HAProxy sends reads to the replicas there, if a shard has any; "": to all voters
	// Every is how often HAProxy is checked for restarts and for changes made by others. The
	// default is 1 s.
	Every      time.Duration
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Sync keeps the servers and the slot map of one HAProxy up to date. Run does all the work.
type Sync struct {
	cfg       Config
	dir       Directory
	elections Leaders
	metrics   *metrics
	checks    sync.WaitGroup // see releaseIfHanging

	mu        sync.Mutex // held while talking to HAProxy; guards the fields below
	leaders   map[wire.Shard]string
	addresses map[string]netip.AddrPort // the API address of each node, by node name
	mapName   string                    // HAProxy's name for the slot map, as of the last check
	serverOf  map[string]string         // the HAProxy server of each node, by node name, as of the last check
	wasUp     map[string]bool           // whether HAProxy used each node, by node name, as of the last check
	lastError string                    // kept so that an error is logged once, not at every check
}

// New makes a Sync.
func New(cfg Config, dir Directory, elections Leaders) *Sync {
	if cfg.Every <= 0 {
		cfg.Every = time.Second
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Sync{
		cfg:       cfg,
		dir:       dir,
		elections: elections,
		metrics:   newMetrics(cfg.Registerer),
		leaders:   map[wire.Shard]string{},
	}
}

// Run follows the cluster until ctx ends, and then waits for its goroutines. HAProxy may be
// restarted at any time.
func (s *Sync) Run(ctx context.Context) error {
	var watching sync.WaitGroup
	watching.Go(func() { s.elections.Watch(ctx, func(l shardrouter.Leader) { s.lead(ctx, l) }) })
	tick := time.NewTicker(s.cfg.Every)
	defer tick.Stop()
	for ctx.Err() == nil {
		table, news := s.dir.Table()
		if table.Version > 0 {
			s.resolve(ctx, table)
			s.note(ctx, s.follow(ctx, table))
		}
		select {
		case <-news:
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	watching.Wait()
	s.checks.Wait()
	return nil
}

// lead tells HAProxy of a new leader.
func (s *Sync) lead(ctx context.Context, l shardrouter.Leader) {
	start := time.Now()
	s.mu.Lock()
	if former := s.leaders[l.Shard]; former != l.Node {
		s.releaseIfHanging(ctx, former, s.serverOf[former])
	}
	s.leaders[l.Shard] = l.Node
	err := s.setLeader(ctx, l)
	s.mu.Unlock()
	if err != nil { // HAProxy has no such row yet, or was restarted
		table, _ := s.dir.Table()
		if table.Version == 0 {
			return // Run tells HAProxy as soon as the table is known
		}
		err = s.follow(ctx, table)
	}
	if err == nil {
		s.metrics.pushes.Inc()
		s.cfg.Logger.Info("told HAProxy about a new leader",
			"shard", l.Shard, "leader", l.Node, "term", l.Term, "took", time.Since(start))
	}
	s.note(ctx, err)
}

// setLeader changes only the leader's row of the map. That is faster than replacing the map, which
// matters because writes are waiting for the new leader. The caller must hold s.mu.
func (s *Sync) setLeader(ctx context.Context, l shardrouter.Leader) error {
	server := s.serverOf[l.Node]
	if server == "" {
		return fmt.Errorf("node %s has no server in HAProxy yet", l.Node)
	}
	return s.cfg.Socket.Do(ctx, fmt.Sprintf("set map %s %s %s", s.mapName, leaderKey(l.Shard), server), "")
}

// follow compares HAProxy with the cluster and corrects what differs.
func (s *Sync) follow(ctx context.Context, table wire.Table) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	mapName, err := s.cfg.Socket.findMap(ctx)
	if err != nil {
		return err
	}
	seen, err := s.cfg.Socket.look(ctx, mapName)
	if err != nil {
		return err
	}
	// Addresses may repeat, because a renamed node briefly appears under two names.
	addresses := slices.SortedFunc(maps.Values(s.addresses), netip.AddrPort.Compare)
	assigned, tooMany := seen.assign(slices.Compact(addresses))
	wanted, serverOf := map[string]netip.AddrPort{}, map[string]string{}
	for address, server := range assigned {
		wanted[server] = address
	}
	for name, address := range s.addresses {
		serverOf[name] = assigned[address]
	}
	s.mapName, s.serverOf = mapName, serverOf
	s.noteHealth(ctx, seen)
	if err := s.fill(ctx, mapName, seen, wanted); err != nil {
		return err
	}
	if lines := rows(table, s.cfg.Zone, s.leaders, serverOf); !slices.Equal(seen.rows, lines) {
		if err := s.cfg.Socket.swap(ctx, mapName, lines); err != nil {
			return err
		}
		s.metrics.swaps.Inc()
	}
	return errors.Join(tooMany, s.change(ctx, seen.empty(wanted)))
}

// fill assigns addresses to servers. HAProxy prints a reply to these commands even when they
// succeed, so fill reads the state again to verify them.
func (s *Sync) fill(ctx context.Context, mapName string, seen state, wanted map[string]netip.AddrPort) error {
	commands := seen.fill(wanted)
	if len(commands) == 0 {
		return nil
	}
	if err := s.change(ctx, commands); err != nil {
		return err
	}
	now, err := s.cfg.Socket.look(ctx, mapName)
	if err != nil {
		return err
	}
	if left := now.fill(wanted); len(left) > 0 {
		return fmt.Errorf("HAProxy did not carry out %q", left[0])
	}
	return nil
}

// change sends commands that change servers.
func (s *Sync) change(ctx context.Context, commands []string) error {
	const together = 16 // HAProxy takes lines of up to 16 kB
	for some := range slices.Chunk(commands, together) {
		if _, err := s.cfg.Socket.Run(ctx, strings.Join(some, ";"), ""); err != nil {
			return err
		}
		s.cfg.Logger.Info("changed HAProxy's servers", "commands", strings.Join(some, ";"))
	}
	return nil
}

// note updates the metrics. It logs an error when it first occurs, and logs again when it has
// cleared.
func (s *Sync) note(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	message := ""
	if err != nil {
		message = err.Error()
		s.metrics.failures.Inc()
		s.metrics.inStep.Set(0)
	} else {
		s.metrics.inStep.Set(1)
	}
	s.mu.Lock()
	changed := message != s.lastError
	s.lastError = message
	s.mu.Unlock()
	switch {
	case changed && err != nil:
		s.cfg.Logger.Warn("HAProxy is out of date; it continues with what it has", "error", err)
	case changed:
		s.cfg.Logger.Info("HAProxy is up to date")
	}
}

// metrics of the work on HAProxy.
type metrics struct {
	swaps, pushes, failures prometheus.Counter
	inStep                  prometheus.Gauge
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	m := &metrics{
		swaps: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kvorum_haproxy_map_swaps_total",
			Help: "Times that HAProxy's slot map was replaced.",
		}),
		pushes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kvorum_haproxy_leader_pushes_total",
			Help: "Times that HAProxy was told who leads a shard.",
		}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kvorum_haproxy_failures_total",
			Help: "Times that reading or updating the state of HAProxy failed.",
		}),
		inStep: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "kvorum_haproxy_in_step",
			Help: "1 if HAProxy had the cluster's slot map and leaders when last looked at.",
		}),
	}
	if registerer != nil {
		registerer.MustRegister(m.swaps, m.pushes, m.failures, m.inStep)
	}
	return m
}
