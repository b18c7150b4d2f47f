package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/bench/driver"
)

// Etcd returns the System for an etcd cluster with default settings, except for a larger storage
// quota. Its direct clients share the given number of connections.
func Etcd(program string, connections int) System {
	return func(_ context.Context, c *Cluster) error {
		listen, err := c.placePeers()
		if err != nil {
			return err
		}
		var members []string
		for i, peer := range c.peers {
			members = append(members, fmt.Sprintf("n%d=http://%s", i, peer))
		}
		for i, address := range c.freeAddresses(len(listen)) {
			name := fmt.Sprint("n", i)
			c.add(address, program, "--name", name, "--data-dir", filepath.Join(c.directory, name),
				"--listen-client-urls", "http://"+address, "--advertise-client-urls", "http://"+address,
				"--listen-peer-urls", "http://"+listen[i], "--initial-advertise-peer-urls", "http://"+c.peers[i],
				"--initial-cluster", strings.Join(members, ","), "--quota-backend-bytes", strconv.Itoa(8<<30),
				"--log-level", "error") // otherwise it spends time on a warning for each slow request
		}
		c.Direct, c.Library = driver.GRPC(connections), driver.EtcdLibrary
		c.ready, c.leaders = c.healthCheck("/readyz"), c.etcdLeader
		return nil
	}
}

func (c *Cluster) etcdLeader(ctx context.Context) ([]string, error) {
	for _, n := range c.Nodes {
		body, err := c.fetch(ctx, http.MethodPost, "http://"+n.Address+"/v3/maintenance/status", "{}")
		if err != nil {
			return nil, err
		}
		var status struct {
			Leader string
			Header struct {
				Member string `json:"member_id"`
			}
		}
		if err := json.Unmarshal(body, &status); err != nil {
			return nil, err
		}
		if status.Leader == status.Header.Member {
			return []string{n.Address}, nil
		}
	}
	return nil, errors.New("etcd has no leader")
}

// Redis returns the System for a single Redis process without persistence. Only its memory use is
// compared.
func Redis(program string) System {
	return func(_ context.Context, c *Cluster) error {
		address := c.freeAddresses(1)[0]
		host, port, _ := strings.Cut(address, ":")
		// Protected mode would refuse clients from 127.0.0.2.
		c.add(address, program, "--bind", host, "--port", port, "--save", "", "--dir", c.directory,
			"--protected-mode", "no")
		c.servesAt(driver.Redis, address)
		return nil
	}
}

// BareHTTP returns the System for a single process of the program bare, which serves a map through
// gorilla/mux.
func BareHTTP(program string) System {
	return func(_ context.Context, c *Cluster) error {
		address := c.freeAddresses(1)[0]
		c.add(address, program, address)
		c.servesAt(driver.HTTP, address)
		return nil
	}
}

// servesAt configures the cluster for a single server that is ready as soon as it accepts
// connections.
func (c *Cluster) servesAt(open driver.Open, address string) {
	c.Direct = open
	c.leaders = func(context.Context) ([]string, error) { return []string{address}, nil }
	c.ready = func(ctx context.Context) error {
		connection, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return connection.Close()
	}
}
