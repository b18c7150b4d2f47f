// Package network opens every socket of the production program (a test checks that no other package
// does). Natively it is the kernel's TCP; for wasip1 the host supplies the sockets, so that the
// same program runs on the simulator's network. Addresses are host:port; names are resolved at each
// call: a peer may come back under another address, and "no such host" may be true for a moment
// only.
package network

import (
	"context"
	"net"
)

// Listen opens a stream listener. Port 0 picks a free port; the listener's Addr tells which.
func Listen(ctx context.Context, address string) (net.Listener, error) { return listen(ctx, address) }

// Dial opens a stream to address. It honours ctx for resolving and connecting. "unix:/path" is a
// socket of this machine, natively; a wasip1 host may refuse it.
func Dial(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, address) }

// LookupHost returns the IP addresses of a host name. An IP address is returned as it is.
func LookupHost(ctx context.Context, host string) ([]string, error) { return lookupHost(ctx, host) }
