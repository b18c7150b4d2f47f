package membership

import "net"

// WithHost returns an address of a node as others can dial it: a listener on all interfaces has no
// host that others could use, so it gets the given one.
func WithHost(address, host string) string {
	own, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(own); err == nil && host != "" && (own == "" || ip != nil && ip.IsUnspecified()) {
		return net.JoinHostPort(host, port)
	}
	return address
}

// hostOf is the host of host:port; "" if there is none.
func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
