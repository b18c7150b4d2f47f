package node

import (
	"net/netip"
	"os"
	"strings"
)

// ownHosts are names that this node has: the machine's, those that the flags give it, and those
// that the machine's file of hosts gives to loopback. They work without AllowedHosts: the
// administrator of this machine chose them, and DNS can't change them.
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
