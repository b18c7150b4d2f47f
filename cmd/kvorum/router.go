package main

import (
	"errors"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/node"
)

type routerCmd struct {
	Cluster string   `default:"kvorum" group:"identity" placeholder:"NAME" help:"Name of the cluster (default ${default})."`
	Name    string   `group:"identity" placeholder:"NAME" help:"Name of this router among others. Default: random."`
	Seeds   []string `required:"" group:"identity" placeholder:"HOST:PORT" help:"Peer addresses of some nodes, comma separated."`
	Zone    string   `group:"identity" placeholder:"NAME" help:"Zone of this router: reads go to the replicas there first."`
	Listen  string   `default:"127.0.0.1:8080" help:"Where clients connect."`

	HAProxySocket string `name:"haproxy-socket" group:"haproxy" placeholder:"SOCKET" help:"HAProxy's admin socket, a path or host:port: tell it where shards, replicas and leaders are."`

	MaxValueBytes   byteSize      `default:"1MiB" group:"limits" help:"Largest value, at most 16MiB."`
	RequestTimeout  time.Duration `default:"10s" group:"timing" help:"Time for one request."`
	MaxRequests     int64         `default:"8192" group:"limits" help:"Requests in flight; more get 429."`
	MaxRequestBytes byteSize      `hidden:"" placeholder:"SIZE" help:"Memory for requests, replies and connections of clients; more gets 429. Default: about an eighth of the memory, at most 1GiB."`
	AllowedHosts    []string      `name:"allowed-hosts" group:"limits" placeholder:"NAME" help:"Host names that clients and web pages may use; * allows any. Default: any, but on loopback only local names."`
	ShutdownGrace   time.Duration `default:"9s" group:"timing" help:"Time for a graceful stop (SIGTERM or Ctrl-C)."`

	security `embed:""`
	Timing   node.Timing `embed:"" prefix:""`
	logging  `embed:"" set:"log_level=info"`
}

// check validates the flags without acting on them.
func (c *routerCmd) check() error {
	if err := c.Timing.Validate(); err != nil {
		return cli.UsageError{Err: err}
	}
	return nil
}

// Run serves until a signal comes.
func (c *routerCmd) Run(p *program) error {
	if err := c.check(); err != nil {
		return err
	}
	security, err := c.security.config()
	if err != nil {
		return err
	}
	logger := p.server.logger()
	node.TuneCollector(p.ctx)
	opened, err := node.OpenRouter(p.ctx, node.RouterConfig{
		Cluster:         c.Cluster,
		Name:            c.Name,
		Seeds:           c.Seeds,
		Zone:            c.Zone,
		Listen:          c.Listen,
		AllowedHosts:    c.AllowedHosts,
		HAProxySocket:   c.HAProxySocket,
		MaxValueBytes:   int64(c.MaxValueBytes),
		RequestTimeout:  c.RequestTimeout,
		MaxRequests:     c.MaxRequests,
		MaxRequestBytes: int64(c.MaxRequestBytes),
		Timing:          c.Timing,
		Logger:          logger,
		Metrics:         p.server.metrics(),
		Security:        security,
	})
	if err != nil {
		return err
	}
	logger.Info("routing",
		"cluster", c.Cluster, "api", opened.APIAddress(), "haproxy", c.HAProxySocket, "version", version())
	canChange(p.server.settings, "max-requests", opened.SetMaxRequests)
	failure := opened.Wait(p.ctx)
	return errors.Join(failure, p.server.close(opened.Close))
}
