package membership

import "net"

// WithHost turns a listen address into an address that other nodes can dial. If address has no
// host, or a wildcard such as 0.0.0.0, its host is replaced by host. Any other address is returned
// unchanged.
func WithHost(address, host string) string {
	own, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(own); err == nil && host != "" && (own == "" || (ip != nil && ip.IsUnspecified())) {
		return net.JoinHostPort(host, port)
	}
	return address
}

// hostOf is the host of host:port; "" if there is none.
func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
