package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Clients starts the VMs of clients and administrators.
type Clients struct {
	schedule     *schedule.Schedule
	topology     *Topology
	launcher     *Launcher
	history      *History
	Host         *vnet.Host // the host of all clients except administrators
	Started      []*Client
	InitClient   *Client                         // repeats 'cluster init' until there is a cluster
	AdminClients int                             // number of administrators so far
	OnAction     func(command string, c *Client) // if set, called whenever an administrator's client starts
}

func Endpoints(nodes []*Node) string {
	var list []string
	for _, n := range nodes {
		list = append(list, n.Endpoint)
	}
	return strings.Join(list, ",")
}

func (cs *Clients) InitCluster() {
	cs.InitClient = cs.Start(cs.Host, Endpoints(cs.topology.Founders()), "-action", "init", "-for", "1h")
}

// StartShortage starts a client of package shortage, which ends after lifetime at the latest.
func (cs *Clients) StartShortage(host *vnet.Host, nodes []*Node, lifetime time.Duration, action string) *Client {
	return cs.Start(host, Endpoints(nodes), "-action", "shortage "+action, "-shards", fmt.Sprint(cs.schedule.Shards),
		"-for", lifetime.String())
}

// Client is a VM that runs sim/internal/guest.
type Client struct {
	history *History
	VM      *vm.Machine
	line    []byte
	Errors  bytes.Buffer
	Replies []json.RawMessage
	Done    bool
	Code    int
	OnReply func(json.RawMessage) // if not nil, it gets the replies instead of Replies
	OnExit  func()                // may be nil
}

// Start starts a client VM on a host.
func (cs *Clients) Start(host *vnet.Host, endpoints string, args ...string) *Client {
	c := &Client{history: cs.history}
	cs.Started = append(cs.Started, c)
	if cs.schedule.IsSecured() {
		args = append([]string{"-secret", strings.TrimSpace(clusterSecret)}, args...)
	}
	number := cs.launcher.Count
	c.VM = cs.launcher.Start(vm.Config{
		Program: cs.launcher.Programs.Client, Args: append([]string{"guest", "-endpoints", endpoints}, args...),
		Disk: disk.New(), Host: host, Clock: vm.NewClock(),
		Random: cs.schedule.Random("random/client", number), Schedule: cs.schedule.Random("schedule/client", number),
		Output: c.output,
		Exited: func(code int, err error) {
			c.Done, c.Code = true, code
			if err != nil {
				fmt.Fprint(&c.Errors, err)
			}
			if c.OnExit != nil {
				c.OnExit()
			}
		},
	})
	return c
}

// LastOutput returns what the client wrote to standard error or, if it wrote nothing, a description
// of its state.
func (c *Client) LastOutput() string {
	if said := strings.TrimSpace(c.Errors.String()); said != "" {
		return said
	}
	if !c.Done {
		return "its client had not ended"
	}
	return fmt.Sprintf("its client ended without a word, with code %d", c.Code)
}

func (c *Client) takeReply(reply json.RawMessage) {
	if c.OnReply != nil {
		c.OnReply(reply)
		return
	}
	c.Replies = append(c.Replies, reply)
}

func (c *Client) output(fd int, b []byte) {
	if fd == 2 {
		c.Errors.Write(b)
		return
	}
	c.line = append(c.line, b...)
	for {
		line, rest, found := bytes.Cut(c.line, []byte("\n"))
		if !found {
			return
		}
		c.history.event(c, line)
		c.line = rest
	}
}
