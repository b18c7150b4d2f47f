package cluster

import (
	"net"
	"slices"
	"time"
)

// placePeers returns the addresses on which the nodes listen for their peers, and sets c.peers to
// the addresses that the peers dial. If the layout has a RoundTrip, c.peers are proxies that delay
// the traffic in each direction by half of it.
func (c *Cluster) placePeers() (listen []string, err error) {
	listen = c.freeAddresses(c.layout.Nodes)
	if c.layout.RoundTrip == 0 {
		c.peers = listen
		return listen, nil
	}
	for _, address := range listen {
		proxy, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		c.proxies, c.peers = append(c.proxies, proxy), append(c.peers, proxy.Addr().String())
		go forward(proxy, address, c.layout.RoundTrip/2)
	}
	return listen, nil
}

// forward accepts connections on proxy and relays each to address with the given delay. It returns
// when proxy is closed. The relayed connections end when the nodes exit.
func forward(proxy net.Listener, address string, delay time.Duration) {
	for {
		caller, err := proxy.Accept()
		if err != nil {
			return
		}
		node, err := net.Dial("tcp", address)
		if err != nil {
			_ = caller.Close()
			continue
		}
		go copyDelayed(caller, node, delay)
		go copyDelayed(node, caller, delay)
	}
}

func copyDelayed(to, from net.Conn, delay time.Duration) {
	type chunk struct {
		due  time.Time
		data []byte
	}
	queue := make(chan chunk, 4096)
	defer close(queue)
	go func() {
		defer to.Close()
		for c := range queue {
			time.Sleep(time.Until(c.due))
			// if this fails, the goroutine for the other direction fails too, and closes the
			// connection from
			_, _ = to.Write(c.data)
		}
	}()
	for buffer := make([]byte, 64<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		queue <- chunk{time.Now().Add(delay), slices.Clone(buffer[:n])}
	}
}
