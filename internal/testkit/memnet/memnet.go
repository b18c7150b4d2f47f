// Package memnet is an in-memory network for tests that run under testing/synctest. In such a test,
// time passes only while all goroutines wait, so a slow machine cannot make a timeout expire. Real
// sockets cannot be used, because a goroutine that waits for a socket stops the clock.
package memnet

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// backlog is how many connections may wait for Accept. More are refused.
const backlog = 4096

// Network connects dialers with listeners. The zero value is ready for use. Tests may share a
// Network, because it never picks the same port twice.
type Network struct {
	mu        sync.Mutex
	picked    uint16               // number of ports picked so far
	listeners map[string]*listener // by address
}

// Listen is like network.Listen. The host must be an IP address. It fails with EADDRINUSE if the
// address has a listener.
func (n *Network) Listen(_ context.Context, address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port() == 0 {
		n.picked++
		at = netip.AddrPortFrom(at.Addr(), 1024+n.picked)
	}
	l := &listener{network: n, address: net.TCPAddrFromAddrPort(at), waiting: make(chan net.Conn, backlog)}
	if n.listeners[at.String()] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: l.address, Err: syscall.EADDRINUSE}
	}
	if n.listeners == nil {
		n.listeners = map[string]*listener{}
	}
	n.listeners[at.String()] = l
	return l, nil
}

// Dial is like network.Dial, and does not wait for Accept. It fails with a *net.DNSError for a
// name, and with ECONNREFUSED if nobody listens.
func (n *Network) Dial(ctx context.Context, address string) (net.Conn, error) {
	fail := func(err error) (net.Conn, error) { return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	if err := ctx.Err(); err != nil {
		return fail(err)
	}
	if _, err := netip.ParseAddrPort(address); err != nil {
		return fail(&net.DNSError{Err: "no such host", Name: address, IsNotFound: true})
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	if l == nil || len(l.waiting) == backlog {
		return fail(syscall.ECONNREFUSED)
	}
	there, back, from := newStream(), newStream(), &net.TCPAddr{IP: l.address.IP}
	l.waiting <- &conn{in: there, out: back, local: l.address, remote: from}
	return &conn{in: back, out: there, local: from, remote: l.address}, nil
}

type listener struct {
	network *Network
	address *net.TCPAddr
	waiting chan net.Conn // sent to and closed under the network's mu
}

func (l *listener) Addr() net.Addr { return l.address }

func (l *listener) Accept() (net.Conn, error) {
	if c, open := <-l.waiting; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.address.String()] != l {
		return net.ErrClosed
	}
	delete(l.network.listeners, l.address.String())
	close(l.waiting)
	for c := range l.waiting {
		c.Close()
	}
	return nil
}
