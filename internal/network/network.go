// Package network opens every socket of the production program; a test checks that no other package
// does. Native builds use the kernel's TCP. In wasip1 builds the host supplies the sockets, so that
// the same program runs on the simulator's network.
//
// Addresses have the form host:port. Names are resolved on every call, because a peer may come back
// with a different IP address, and "no such host" may be only temporary.
package network

import (
	"context"
	"net"
)

// Listen opens a stream listener. Port 0 picks a free port; the listener's Addr tells which.
func Listen(ctx context.Context, address string) (net.Listener, error) { return listen(ctx, address) }

// Dial opens a stream to address. The context applies to both resolving and connecting. In native
// builds, "unix:/path" names a Unix domain socket; a wasip1 host may refuse such an address.
func Dial(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, address) }

// LookupHost returns the IP addresses of a host name. An IP address is returned as it is.
func LookupHost(ctx context.Context, host string) ([]string, error) { return lookupHost(ctx, host) }
