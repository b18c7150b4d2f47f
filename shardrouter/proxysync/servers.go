package proxysync

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
)

// These are the HAProxy backends whose servers this package manages. All have the same server
// names, which the server-template directive creates without addresses.
const (
	readBackend       = "reads"
	writeBackend      = "writes"
	repeatableBackend = "repeatable"
)

func backends() []string { return []string{readBackend, writeBackend, repeatableBackend} }

// server is what HAProxy says of one server of a backend.
type server struct {
	address  netip.AddrPort
	off      bool // in maintenance mode, which means that no node is assigned to it
	draining bool // it gets no new requests
	down     bool // it has failed its health checks
}

// state is HAProxy's servers and slot map, as read by Socket.look.
type state struct {
	names    []string                     // of the servers, in HAProxy's order
	backends map[string]map[string]server // by backend and name
	rows     []string                     // of the slot map, in its order
}

// Bits of srv_admin_state in HAProxy's include/haproxy/server-t.h.
const (
	forcedMaintenance = 0x01
	forcedDrain       = 0x08
)

// look reads the servers and the slot map.
func (s Socket) look(ctx context.Context, mapName string) (state, error) {
	st, commands := state{backends: map[string]map[string]server{}}, ""
	for _, backend := range backends() {
		st.backends[backend] = map[string]server{}
		commands += "show servers state " + backend + ";"
	}
	reply, err := s.Run(ctx, commands+"show map "+mapName, "")
	if err != nil {
		return state{}, err
	}
	for line := range strings.Lines(reply) {
		line = strings.TrimSpace(line)
		if _, row, ok := strings.Cut(line, " "); ok && strings.HasPrefix(line, "0x") {
			st.rows = append(st.rows, row)
			continue
		}
		// be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state ... srv_port (19th)
		fields := strings.Fields(line)
		if len(fields) < 19 || st.backends[fields[1]] == nil {
			continue
		}
		admin, _ := strconv.ParseUint(fields[6], 10, 32)
		address, _ := netip.ParseAddrPort(net.JoinHostPort(fields[4], fields[18]))
		st.backends[fields[1]][fields[3]] = server{
			address:  address,
			off:      admin&forcedMaintenance != 0,
			draining: admin&forcedDrain != 0,
			down:     fields[5] == "0",
		}
		if fields[1] == writeBackend {
			st.names = append(st.names, fields[3])
		}
	}
	if len(st.names) == 0 {
		return state{}, fmt.Errorf(
			"HAProxy has no servers in its backend %s: does it run our configuration? It says %q",
			writeBackend, firstLine(strings.TrimSpace(reply)))
	}
	return st, nil
}

// assign chooses a server for each address: the server that already has that address, or else an
// unused server.
func (st state) assign(addresses []netip.AddrPort) (serverOf map[netip.AddrPort]string, err error) {
	serverOf = map[netip.AddrPort]string{}
	taken := map[string]bool{}
	take := func(suits func(server, netip.AddrPort) bool) {
		for _, address := range addresses {
			i := slices.IndexFunc(st.names, func(name string) bool {
				return serverOf[address] == "" && !taken[name] && suits(st.backends[writeBackend][name], address)
			})
			if i >= 0 {
				serverOf[address], taken[st.names[i]] = st.names[i], true
			}
		}
	}
	take(func(s server, address netip.AddrPort) bool { return !s.off && s.address == address })
	take(func(s server, _ netip.AddrPort) bool { return s.off })
	if len(serverOf) < len(addresses) {
		err = fmt.Errorf("HAProxy has %d servers, too few for %d nodes: raise the number after server-template",
			len(st.names), len(addresses))
	}
	return serverOf, err
}

// fill returns the commands that give servers their addresses. HAProxy uses such a server after its
// first successful check.
func (st state) fill(wanted map[string]netip.AddrPort) (commands []string) {
	for _, name := range st.names {
		address, used := wanted[name]
		for _, backend := range backends() {
			if has := st.backends[backend][name]; used && (has.address != address || has.off || has.draining) {
				set := "set server " + backend + "/" + name
				commands = append(commands, fmt.Sprintf("%s addr %s port %d;%s state ready;%s health down",
					set, address.Addr(), address.Port(), set, set))
			}
		}
	}
	return commands
}

// empty returns the commands that retire the servers of nodes that have left. A server is first
// drained, so that it gets no new requests. Only in the next round is it put into maintenance mode,
// because that may abort requests in progress.
func (st state) empty(wanted map[string]netip.AddrPort) (commands []string) {
	for _, name := range st.names {
		_, used := wanted[name]
		for _, backend := range backends() {
			has := st.backends[backend][name]
			switch set := "set server " + backend + "/" + name; {
			case used || has.off:
			case has.draining:
				commands = append(commands, set+" state maint")
			default:
				commands = append(commands, set+" state drain")
			}
		}
	}
	return commands
}

const resolveTimeout = time.Second

// resolve looks up the IP address at which HAProxy reaches each node of the table. This is repeated
// because a restarted node may have a different address. If a name cannot be resolved, its last
// known address is kept.
func (s *Sync) resolve(ctx context.Context, table wire.Table) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	apis := map[string]string{}
	for _, n := range table.Nodes {
		apis[n.Name] = n.APIAddress
	}
	for _, members := range table.Shards {
		for _, m := range members {
			apis[m.ID] = m.APIAddress
		}
	}
	found := make(chan nodeAddress)
	for node, api := range apis {
		go func() { found <- nodeAddress{node, resolveAddress(ctx, api)} }()
	}
	next := map[string]netip.AddrPort{}
	for range apis {
		if f := <-found; f.address.IsValid() {
			next[f.node] = f.address
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for node := range apis {
		if last, known := s.addresses[node]; known && !next[node].IsValid() {
			next[node] = last
		}
	}
	s.addresses = next
}

type nodeAddress struct {
	node    string
	address netip.AddrPort
}

// resolveAddress resolves host:port. The result is not valid if that fails.
func resolveAddress(ctx context.Context, hostPort string) netip.AddrPort {
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		return netip.AddrPort{}
	}
	found, err := network.LookupHost(ctx, host)
	if err != nil || len(found) == 0 {
		return netip.AddrPort{}
	}
	slices.SortFunc(found, func(a, b string) int { // prefer IPv4, and make the choice deterministic
		if six := strings.Count(a, ":") - strings.Count(b, ":"); six != 0 {
			return six
		}
		return strings.Compare(a, b)
	})
	address, _ := netip.ParseAddrPort(net.JoinHostPort(found[0], port))
	return address
}
