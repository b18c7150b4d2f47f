package proxysync

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/shardrouter"
)

// fakeHAProxy knows the few commands that proxysync uses, as HAProxy 2.6 answers them (jepsen-lite
// asks a real one).
type fakeHAProxy struct {
	listener net.Listener
	done     sync.WaitGroup

	mu       sync.Mutex
	servers  map[string]*fakeServer // by backend/name
	rows     []string
	prepared []string
	refuse   string // commands with this are answered by "No such server."
}

type fakeServer struct {
	address, port string
	state, health string
}

const (
	fakeMap     = "/etc/haproxy/slots.map"
	fakeServers = 4 // in each backend
)

func startFake(t *testing.T) (*fakeHAProxy, Socket) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "admin.sock")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeHAProxy{listener: l}
	f.restart()
	f.done.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			f.serve(conn)
		}
	})
	t.Cleanup(func() {
		l.Close()
		f.done.Wait()
	})
	return f, Socket(path)
}

func (f *fakeHAProxy) serve(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	line, err := in.ReadString('\n')
	if err != nil {
		return
	}
	line = strings.TrimSuffix(line, "\n")
	var payload []string
	if command, with := strings.CutSuffix(line, " <<"); with {
		line = command
		for {
			row, err := in.ReadString('\n')
			if err != nil || row == "\n" {
				break
			}
			payload = append(payload, strings.TrimSuffix(row, "\n"))
		}
	}
	for command := range strings.SplitSeq(line, ";") {
		fmt.Fprintln(conn, f.answer(command, payload))
	}
}

// restart forgets everything, as HAProxy does.
func (f *fakeHAProxy) restart() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.servers, f.rows = map[string]*fakeServer{}, nil
	for i := range fakeServers {
		for _, backend := range backends() {
			f.servers[fmt.Sprintf("%s/server%d", backend, i+1)] = &fakeServer{
				address: "0.0.0.0",
				port:    "1",
				state:   "maint",
			}
		}
	}
}

func (f *fakeHAProxy) answer(command string, payload []string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	words := strings.Fields(command)
	switch {
	case f.refuse != "" && strings.Contains(command, f.refuse):
		return "No such server."
	case strings.HasPrefix(command, "show servers state "):
		return f.states(words[3])
	case command == "show map":
		return fmt.Sprintf("# id (file) description\n-1 (%s) pattern loaded from file '%s' used by map",
			fakeMap, fakeMap)
	case command == "show map "+fakeMap:
		var b strings.Builder
		for i, row := range f.rows {
			fmt.Fprintf(&b, "0x%x %s\n", 1000+i, row)
		}
		return b.String()
	case command == "prepare map "+fakeMap:
		f.prepared = nil
		return "New version created: 7"
	case command == "add map @7 "+fakeMap:
		f.prepared = append(f.prepared, payload...)
	case command == "commit map @7 "+fakeMap:
		f.rows = f.prepared
	case strings.HasPrefix(command, "set map "+fakeMap+" "):
		i := slices.IndexFunc(f.rows, func(row string) bool { return strings.HasPrefix(row, words[3]+" ") })
		if i < 0 {
			return "entry not found."
		}
		f.rows[i] = words[3] + " " + words[4]
	case len(words) > 4 && strings.HasPrefix(command, "set server ") && f.servers[words[2]] != nil:
		return f.servers[words[2]].set(words[3:])
	default:
		return "Unknown command: '" + command + "'"
	}
	return ""
}

func (s *fakeServer) set(words []string) string {
	switch words[0] {
	case "addr":
		s.address, s.port = words[1], words[3]
		return "IP changed from '0.0.0.0' to '" + s.address + "' by 'stats socket command'"
	case "state":
		s.state = words[1]
	case "health":
		s.health = words[1]
	}
	return ""
}

func (f *fakeHAProxy) states(backend string) string {
	lines := []string{"1", "# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state"}
	for i := range fakeServers {
		name := fmt.Sprintf("server%d", i+1)
		s := f.servers[backend+"/"+name]
		admin := map[string]int{"maint": 5, "drain": 12, "ready": 4}[s.state]
		lines = append(lines, fmt.Sprintf("5 %s %d %s %s 0 %d 1 1 8 1 0 0 14 0 0 0 - %s - 0 0 - - 0",
			backend, i+1, name, s.address, admin, s.port))
	}
	return strings.Join(lines, "\n")
}

// nodes returns the servers that are not in maintenance, such as "server1 10.0.0.1:8080 ready".
// Both backends must have the same.
func (f *fakeHAProxy) nodes() (nodes []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range fakeServers {
		name := fmt.Sprintf("server%d", i+1)
		read, write := f.servers[readBackend+"/"+name], f.servers[writeBackend+"/"+name]
		if *read != *write {
			return []string{fmt.Sprintf("%s differs: %v, %v", name, *read, *write)}
		}
		if read.state != "maint" {
			nodes = append(nodes, fmt.Sprintf("%s %s:%s %s", name, read.address, read.port, read.state))
		}
	}
	return nodes
}

// shardRows are the rows of the map without those of slots.
func (f *fakeHAProxy) shardRows() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.rows), func(row string) bool { return row[0] != 's' })
}

// fakeCluster is a table and leaders, both moved by the test.
type fakeCluster struct {
	mu    sync.Mutex
	table wire.Table
	news  chan struct{}
	tell  chan shardrouter.Leader
}

func (c *fakeCluster) Table() (wire.Table, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table, c.news
}

func (c *fakeCluster) Hangs(context.Context, string, time.Duration) bool { return false }

func (c *fakeCluster) Watch(ctx context.Context, tell func(shardrouter.Leader)) {
	for {
		select {
		case l := <-c.tell:
			tell(l)
		case <-ctx.Done():
			return
		}
	}
}

// tableAt is a table of two shards, with replicas at the given nodes: "n1" is 10.0.0.1:8080.
func tableAt(epoch uint64, nodes ...string) wire.Table {
	table := wire.Table{
		Epoch:   epoch,
		Version: epoch,
		Slots:   make([]wire.Shard, 256),
		Shards:  map[wire.Shard][]wire.Member{},
	}
	for slot := range table.Slots {
		table.Slots[slot] = wire.Shard(slot) % 2
	}
	for shard := range wire.Shard(2) {
		for _, node := range nodes {
			table.Shards[shard] = append(table.Shards[shard], wire.Member{
				ID:         node,
				APIAddress: "10.0.0." + node[1:] + ":8080",
			})
		}
	}
	return table
}

func (c *fakeCluster) change(table wire.Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table = table
	close(c.news)
	c.news = make(chan struct{})
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	deadline := time.After(10 * time.Second)
	for !holds() {
		select {
		case <-deadline:
			t.Fatalf("waited in vain for %s", what)
		case <-time.After(2 * time.Millisecond):
		}
	}
}

func inStep(t *testing.T, registry *prometheus.Registry) float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "kvorum_haproxy_in_step" {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatal("no such metric")
	return 0
}

// running is a Sync that follows a cluster and tells a fake HAProxy.
type running struct {
	*fakeHAProxy
	cluster  *fakeCluster
	registry *prometheus.Registry
}

func startSync(t *testing.T, table wire.Table) running {
	t.Helper()
	f, socket := startFake(t)
	r := running{
		f,
		&fakeCluster{table: table, news: make(chan struct{}), tell: make(chan shardrouter.Leader)},
		prometheus.NewRegistry(),
	}
	s := New(Config{Socket: socket, Every: 5 * time.Millisecond, Registerer: r.registry}, r.cluster, r.cluster)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return r
}

func (r running) wait(t *testing.T, what string, get func() []string, want ...string) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Errorf("it has %q, want %q", get(), want)
		}
	}()
	eventually(t, what, func() bool { return slices.Equal(get(), want) })
}

// TestHAProxyFollowsTheCluster: HAProxy gets the nodes, the slots and the leaders, again after a
// restart, and whatever changes in the cluster or in HAProxy.
func TestHAProxyFollowsTheCluster(t *testing.T) {
	r := startSync(t, tableAt(41, "n1", "n2", "n3"))
	three := []string{"server1 10.0.0.1:8080 ready", "server2 10.0.0.2:8080 ready", "server3 10.0.0.3:8080 ready"}
	replicas := func(shard string) []string {
		return []string{shard + "/0 server1", shard + "/1 server2", shard + "/2 server3", shard + "/replicas 3"}
	}
	r.wait(t, "the nodes", r.nodes, three...)
	r.wait(t, "the replicas", r.shardRows, slices.Concat(replicas("s0"), replicas("s1"))...)

	r.cluster.tell <- shardrouter.Leader{Shard: 1, Node: "n3", Term: 5}
	led := slices.Concat(replicas("s0"), []string{"s1/leader server3"}, replicas("s1"))
	r.wait(t, "the leader", r.shardRows, led...)
	r.cluster.tell <- shardrouter.Leader{Shard: 1, Node: "n2", Term: 6}
	led[slices.Index(led, "s1/leader server3")] = "s1/leader server2"
	r.wait(t, "the next leader", r.shardRows, led...)
	r.restart()
	r.wait(t, "the nodes after a restart", r.nodes, three...)
	r.wait(t, "the leader after a restart", r.shardRows, led...)

	r.mu.Lock()
	r.rows = r.rows[3:]
	r.mu.Unlock()
	row := func(slot int) func() []string {
		return func() []string {
			r.mu.Lock()
			defer r.mu.Unlock()
			if slot < len(r.rows) {
				return []string{r.rows[slot]}
			}
			return nil
		}
	}
	r.wait(t, "the map to be repaired", row(97), "97 s1:41")
	r.cluster.change(tableAt(42, "n1", "n2", "n3"))
	r.wait(t, "the new map", row(97), "97 s1:42")
	eventually(t, "the metric to say that all is in step", func() bool { return inStep(t, r.registry) == 1 })
}

// TestNodesComeAndGo: a node keeps its server while others come and go, and the server of one that
// has left is used again. Each must be up in HAProxy's own check before it gets requests.
func TestNodesComeAndGo(t *testing.T) {
	r := startSync(t, tableAt(1, "n2", "n3"))
	r.wait(t, "two nodes", r.nodes, "server1 10.0.0.2:8080 ready", "server2 10.0.0.3:8080 ready")
	r.cluster.change(tableAt(2, "n1", "n2", "n3"))
	r.wait(t, "a third node", r.nodes, "server1 10.0.0.2:8080 ready", "server2 10.0.0.3:8080 ready",
		"server3 10.0.0.1:8080 ready")
	r.cluster.change(tableAt(3, "n1", "n3"))
	r.wait(t, "a node to leave", r.nodes, "server2 10.0.0.3:8080 ready", "server3 10.0.0.1:8080 ready")
	r.cluster.change(tableAt(4, "n1", "n3", "n4"))
	r.wait(t, "another node", r.nodes, "server1 10.0.0.4:8080 ready", "server2 10.0.0.3:8080 ready",
		"server3 10.0.0.1:8080 ready")
	r.mu.Lock()
	for name, s := range r.servers {
		if s.state == "ready" && s.health != "down" {
			t.Errorf("%s gets requests before its first check", name)
		}
	}
	r.mu.Unlock()
	again := tableAt(5, "n1", "n3", "n4")
	again.Shards[1][0].ID = "n1~2" // another replica on the same node
	r.cluster.change(again)
	r.wait(t, "a replica with an id of its own", func() []string { return r.shardRows()[4:5] }, "s1/0 server3")
	r.wait(t, "no further server", r.nodes, "server1 10.0.0.4:8080 ready", "server2 10.0.0.3:8080 ready",
		"server3 10.0.0.1:8080 ready")
	r.cluster.change(tableAt(6, "n1", "n2", "n3", "n4", "n5"))
	eventually(t, "the metric to say that a node has no server", func() bool { return inStep(t, r.registry) == 0 })
	if nodes := r.nodes(); len(nodes) != fakeServers {
		t.Errorf("the others must have servers: %q", nodes)
	}
}

func TestServerIsDrainedBeforeItGoes(t *testing.T) {
	address := netip.MustParseAddrPort("10.0.0.1:8080")
	servers := map[string]server{
		"server1": {address: address},
		"server2": {address: address, draining: true},
		"server3": {off: true},
	}
	st := state{
		names:    []string{"server1", "server2", "server3"},
		backends: map[string]map[string]server{readBackend: servers, writeBackend: servers, repeatableBackend: servers},
	}
	want := []string{
		"set server reads/server1 state drain", "set server writes/server1 state drain",
		"set server repeatable/server1 state drain",
		"set server reads/server2 state maint", "set server writes/server2 state maint",
		"set server repeatable/server2 state maint",
	}
	if got := st.empty(nil); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNoHAProxy(t *testing.T) {
	for _, socket := range []Socket{Socket(filepath.Join(t.TempDir(), "none")), "127.0.0.1:1"} {
		err := New(Config{Socket: socket}, nil, nil).follow(t.Context(), tableAt(1, "n1"))
		if err == nil || !strings.Contains(err.Error(), "admin socket") {
			t.Errorf("%s: %v", socket, err)
		}
	}
}

func TestRefusedCommandIsAnError(t *testing.T) {
	for refuse, want := range map[string]string{
		"show map":     "no map",
		"show servers": "no servers",
		"prepare":      "refused",
		"addr":         "did not carry out",
	} {
		f, socket := startFake(t)
		f.refuse = refuse
		s := New(Config{Socket: socket}, nil, nil)
		table := tableAt(1, "n1")
		s.resolve(t.Context(), table)
		if err := s.follow(t.Context(), table); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s refused: %v, want %q", refuse, err, want)
		}
	}
}
