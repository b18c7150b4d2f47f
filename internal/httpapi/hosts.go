package httpapi

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// hostRule decides under which host names the server answers. It protects against DNS rebinding, in
// which an attacker points a host name of their own at 127.0.0.1, so that a web page under that
// name can read every reply. The attack is detectable because the browser still sends the
// attacker's name in the Host header.
type hostRule struct {
	names      map[string]bool // lower case, without ports
	any        bool
	everywhere bool // check requests to all local addresses, not only those to loopback
}

// newHostRule allows the names that the operator has given, and those that the server is known to
// have. "*" allows any name.
func newHostRule(allowed, own []string, everywhere bool) hostRule {
	rule := hostRule{names: map[string]bool{}, everywhere: everywhere || len(allowed) > 0}
	for _, name := range append(append([]string{}, allowed...), own...) {
		rule.names[hostName(name)] = true
	}
	rule.any = rule.names["*"]
	return rule
}

func (r hostRule) check(req *http.Request) error {
	if r.any || notInPublicDNS(req.Host) || (!r.everywhere && !onLoopback(req)) || r.names[hostName(req.Host)] {
		return nil
	}
	if strings.HasPrefix(req.URL.Path, pathHealth) {
		// Health checks reveal no data, and load balancers send host names of their own.
		return nil
	}
	return wire.Errorf(wire.CodeForeignHost, "the request is addressed to %s, a name that this server does not know "+
		"as its own, as when a web page tricks a browser: use its address or localhost, "+
		"or start the server with --allowed-hosts and this name", kv.Quote(req.Host))
}

// onLoopback reports whether the connection came to a loopback address.
func onLoopback(req *http.Request) bool {
	local, _ := req.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if local == nil {
		return false
	}
	address, err := netip.ParseAddrPort(local.String())
	return err == nil && address.Addr().Unmap().IsLoopback()
}

// hostName is a host in lower case, without port and without a final dot.
func hostName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// notInPublicDNS reports whether host is a name that an attacker cannot register. That is true of
// IP addresses, of names without a dot (such as container names and most names in /etc/hosts), and
// of names under a top-level domain that public DNS does not have.
func notInPublicDNS(host string) bool {
	name := hostName(host)
	last := name[strings.LastIndexByte(name, '.')+1:]
	if len(last) == len(name) {
		return true
	}
	if _, err := strconv.ParseUint(last, 10, 32); err == nil {
		return true
	}
	return last == "localhost" || last == "internal" || last == "local"
}

// CheckHostNames returns an error unless all names are valid for Config.AllowedHosts.
func CheckHostNames(names []string) error {
	for _, name := range names {
		if bare := hostName(name); bare == "" || strings.ContainsAny(bare, "/:@?# \t\"") {
			return fmt.Errorf("%q is not a host name: write one such as kv.example.org, with a port only if pages "+
				"are served there, or * for any", name)
		}
	}
	_, err := newOriginRule(names)
	return err
}
