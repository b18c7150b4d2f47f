package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"
	"unicode"
	"unicode/utf8"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpapi"
	"github.com/kvorum/kvorum/internal/membership"
)

// checkAddress returns an error unless address has the form host:port. The argument what names the
// address in the error, for example by its flag.
func checkAddress(what, address string) error {
	_, port, err := net.SplitHostPort(address)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil {
		return fmt.Errorf("%s: %q is not host:port with a port from 0 to 65535, as in 127.0.0.1:8080", what, address)
	}
	return nil
}

// checkName refuses names with control characters or invalid UTF-8: names are written into logs,
// headers and metrics.
func checkName(what, name string) error {
	if !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("%s: %q is not a valid name: use text in UTF-8, without control characters", what, name)
	}
	return nil
}

func checkAddressList(what string, addresses []string) error {
	var errs []error
	for _, address := range addresses {
		errs = append(errs, checkAddress(what, address))
	}
	return errors.Join(errs...)
}

func checkHosts(names []string) error {
	if err := httpapi.CheckHostNames(names); err != nil {
		return fmt.Errorf("--allowed-hosts: %w", err)
	}
	return nil
}

// portError wraps the error of a failed Listen with advice on how to fix it.
func portError(flag, address string, err error) error {
	if bad := checkAddress("--"+flag, address); bad != nil {
		return bad
	}
	advice := "give another address with --" + flag
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		advice = "another program uses the port: stop it, or " + advice
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		advice = "this machine does not have the address: " + advice
	case errors.Is(err, syscall.EACCES):
		advice = "this user may not use the port: " + advice + ", with a port from 1024"
	}
	return fmt.Errorf("cannot listen on %s: %w; %s", address, err, advice)
}

// advertiser works out the addresses by which others reach this node.
type advertiser struct {
	cfg           *Config
	member        *membership.Member
	peerAddr      string // the address of the peer listener
	addressInJoin string // see findAddressInJoin; set before the first replica is opened
}

// node returns this node's entry for the slot table.
func (a *advertiser) node() wire.Node {
	peers := cmp.Or(a.cfg.AdvertisePeer, a.addressInJoin)
	if peers == "" {
		peers = membership.WithHost(a.peerAddr, a.hostInPlan())
	}
	host, _, _ := net.SplitHostPort(peers) // the address has already been validated
	return wire.Node{
		Name:        a.cfg.Node,
		Disk:        a.member.Disk(),
		PeerAddress: peers,
		APIAddress:  membership.WithHost(a.cfg.AdvertiseAPI, host),
		Zone:        a.cfg.Zone,
		NonVoting:   a.cfg.NonVoting,
	}
}

// hostInPlan returns the host under which this node was known when its cluster was created. If that
// was a loopback address, or if the node joined later, it returns the machine's host name instead,
// because other machines must be able to reach the node.
func (a *advertiser) hostInPlan() string {
	plan, _ := a.member.Plan()
	for _, first := range plan.Nodes {
		host, _, _ := net.SplitHostPort(first.PeerAddress)
		// match by name, because the disk id may have changed since
		if address, err := netip.ParseAddr(host); first.Name == a.cfg.Node && (err != nil || !address.IsLoopback()) {
			return host
		}
	}
	machine, _ := os.Hostname() // if the host name is unknown, WithHost leaves the addresses unchanged
	return machine
}

// findAddressInJoin finds the address in Config.Join that leads to this node, which is the address
// that the other nodes use for it.
func (a *advertiser) findAddressInJoin(ctx context.Context) {
	if a.cfg.AdvertisePeer == "" {
		a.addressInJoin = a.member.OwnAddress(ctx)
	}
}

// ownHosts returns this node's own host names: the machine's name, the names in the flags, and the
// names that /etc/hosts maps to loopback. The API accepts them without AllowedHosts, because the
// machine's administrator chose them and an attacker cannot redirect them through DNS.
func (c Config) ownHosts() []string {
	names := append([]string{c.Listen, c.AdvertiseAPI}, c.Join...)
	if machine, err := os.Hostname(); err == nil {
		names = append(names, machine)
	}
	if table, err := os.ReadFile("/etc/hosts"); err == nil { // not every system has one
		names = append(names, loopbackNames(string(table))...)
	}
	return names
}

// loopbackNames are the names that a file like /etc/hosts gives to loopback addresses.
func loopbackNames(table string) (names []string) {
	for line := range strings.Lines(table) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		if address, err := netip.ParseAddr(fields[0]); err == nil && address.Unmap().IsLoopback() {
			names = append(names, fields[1:]...)
		}
	}
	return names
}
