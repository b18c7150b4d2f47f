package cluster

import (
	"net"
	"slices"
	"time"
)

// peerAddresses returns where the nodes listen for each other, and where they reach each other.
// With a round trip, these are proxies that delay each byte by half of it.
func (c *Cluster) peerAddresses(roundTrip time.Duration) (listen, advertise []string, err error) {
	listen = freeAddresses(replicas)
	if roundTrip == 0 {
		return listen, listen, nil
	}
	for _, address := range listen {
		proxy, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, nil, err
		}
		c.proxies, advertise = append(c.proxies, proxy), append(advertise, proxy.Addr().String())
		go forward(proxy, address, roundTrip/2)
	}
	return listen, advertise, nil
}

// forward returns when proxy is closed. Its connections end with the nodes.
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
			_, _ = to.Write(c.data) // the other direction fails too, and closes from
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
