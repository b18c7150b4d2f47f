package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/bench/driver"
)

// Etcd is three members with default settings, except for a larger quota. Its direct clients share
// this many connections.
func Etcd(program string, connections int) System {
	return func(_ context.Context, c *Cluster) error {
		peers := freeAddresses(replicas)
		var members []string
		for i, peer := range peers {
			members = append(members, fmt.Sprintf("n%d=http://%s", i, peer))
		}
		for i, address := range freeAddresses(replicas) {
			name := fmt.Sprint("n", i)
			c.add(address, program, "--name", name, "--data-dir", filepath.Join(c.directory, name),
				"--listen-client-urls", "http://"+address, "--advertise-client-urls", "http://"+address,
				"--listen-peer-urls", "http://"+peers[i], "--initial-advertise-peer-urls", "http://"+peers[i],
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

// Redis is one process without a disk. Only its memory is compared.
func Redis(program string) System {
	return func(_ context.Context, c *Cluster) error {
		address := freeAddresses(1)[0]
		host, port, _ := strings.Cut(address, ":")
		// Protected mode would refuse clients from 127.0.0.2.
		c.add(address, program, "--bind", host, "--port", port, "--save", "", "--dir", c.directory, "--protected-mode", "no")
		c.servesAt(driver.Redis, address)
		return nil
	}
}

// BareHTTP is one process of the program ceiling: gorilla/mux on a map.
func BareHTTP(program string) System {
	return func(_ context.Context, c *Cluster) error {
		address := freeAddresses(1)[0]
		c.add(address, program, "http", address)
		c.servesAt(driver.HTTP, address)
		return nil
	}
}

// BareLog is three processes of the program ceiling, with some Raft groups.
func BareLog(program string, groups int) System { return bareLog(program, "log", groups, driver.Log) }

// BareHTTPLog is BareLog with one group, behind gorilla/mux.
func BareHTTPLog(program string) System { return bareLog(program, "http-log", 1, driver.HTTPLog) }

func bareLog(program, command string, groups int, open driver.Open) System {
	return func(_ context.Context, c *Cluster) error {
		addresses := freeAddresses(max(groups, replicas))
		var lists []string
		for _, leader := range addresses[:groups] {
			lists = append(lists, leader+","+strings.Join(freeAddresses(replicas), ","))
		}
		for i, address := range addresses[:replicas] {
			directory := filepath.Join(c.directory, fmt.Sprint("n", i))
			if err := os.Mkdir(directory, 0o700); err != nil {
				return err
			}
			c.add(address, append([]string{program, command, directory, strconv.Itoa(i)}, lists...)...)
		}
		c.servesAt(open, addresses[:groups]...)
		return nil
	}
}

// servesAt is for systems whose leaders never change, and which are ready once they listen.
func (c *Cluster) servesAt(open driver.Open, addresses ...string) {
	c.Direct = open
	c.leaders = func(context.Context) ([]string, error) { return addresses, nil }
	c.ready = func(ctx context.Context) error {
		for _, address := range addresses {
			connection, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if err != nil {
				return err
			}
			_ = connection.Close()
		}
		return nil
	}
}
