package main

import (
	"context"
	"errors"
	"fmt"
	"go/doc/comment"
	"net"
	"os"
	"path/filepath"
	"text/tabwriter"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/node"
)

type devCmd struct {
	Listen string `default:"127.0.0.1:8080" help:"Where clients connect (default ${default})."`
	Data   string `placeholder:"DIR" help:"Directory to keep the data in, to use it again later. Without it a temporary one is used and removed at the end."`
	Nodes  int    `default:"3" help:"Number of nodes, 1 to 9. The same --data may be used with more nodes later (default ${default})."`

	Insecure bool `help:"Let other machines connect, too: whoever reaches --listen may do everything."`

	newCluster `embed:""`
	limits     `embed:""`
	Timing     node.Timing `embed:"" prefix:""`
	logging    `embed:"" set:"log_level=error"`
	Tuning     node.Tuning `embed:"" prefix:""`
}

// check validates the flags without acting on them.
func (c *devCmd) check() error {
	_, err := c.newCluster.validate()
	if err := errors.Join(err, c.limits.validate(), c.Timing.Validate(), c.Tuning.Validate()); err != nil {
		return cli.UsageError{Err: err}
	}
	return nil
}

// Run serves a cluster until a signal comes.
func (c *devCmd) Run(p *program) error {
	if err := c.check(); err != nil {
		return err
	}
	slotFunction, err := c.newCluster.validate()
	if err != nil {
		return err
	}
	limits := c.limits.config()
	limits.Timing, limits.Metrics, limits.Security.Insecure = c.Timing, p.server.metrics(), c.Insecure
	directory, remove, err := c.directory()
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "Starting %s with %s ...\n", counted(c.Nodes, "node"), counted(uint64(c.Shards), "shard"))
	node.TuneCollector(p.ctx)
	dev, err := node.OpenDev(p.ctx, node.DevConfig{
		Listen:       c.Listen,
		DataDir:      directory,
		Shards:       int(c.Shards),
		Nodes:        c.Nodes,
		Replicas:     c.Replicas,
		SlotFunction: slotFunction,
		Tuning:       c.Tuning,
		Limits:       limits,
		Logger:       p.server.logger(),
		Version:      version(),
	})
	if err != nil {
		return errors.Join(err, remove())
	}
	canChange(p.server.settings, "max-requests", dev.SetMaxRequests)
	failure := c.serve(p, dev, directory)
	closed := p.server.close(dev.Close)
	if failure == nil && closed == nil {
		fmt.Fprintln(p.stdout, "\nStopped.", c.printEnd(directory))
	}
	return errors.Join(failure, closed, remove())
}

// directory returns the data directory, and a function that removes it at the end if it is
// temporary.
func (c *devCmd) directory() (path string, remove func() error, err error) {
	if c.Data != "" {
		path, err = filepath.Abs(c.Data)
		return path, func() error { return nil }, err
	}
	path, err = os.MkdirTemp("", "kvorum-dev-")
	if err != nil {
		return "", nil, fmt.Errorf("no temporary directory: %w; give one with --data", err)
	}
	return path, func() error { return os.RemoveAll(path) }, nil
}

func (c *devCmd) printEnd(directory string) string {
	if c.Data == "" {
		return "The temporary data is removed."
	}
	return "The data is kept in " + directory + "."
}

// serve waits until the cluster is ready, prints how to use it, and waits for the end.
func (c *devCmd) serve(p *program, dev *node.Dev, directory string) error {
	url := "http://" + dialable(dev.APIAddress())
	if err := awaitReady(p, dev, time.Minute); err != nil {
		if p.ctx.Err() != nil { // the user has ended it
			return nil
		}
		return err
	}
	c.printAddresses(p, dev, url, directory)
	return dev.Wait(p.ctx)
}

func (c *devCmd) printAddresses(p *program, dev *node.Dev, url, directory string) {
	kept := "use the same --data to continue later"
	if c.Data == "" {
		kept = "temporary; keep it with --data DIR"
	}
	fmt.Fprintf(p.stdout, "Ready.\n\n  API   %s\n  web   %s/console\n  data  %s (%s)\n\n", url, url, directory, kept)
	out := tabwriter.NewWriter(p.stdout, 2, 4, 2, ' ', 0)
	fmt.Fprintln(out, "  NODE\tAPI\tPEERS")
	for _, n := range dev.Nodes {
		fmt.Fprintf(out, "  %s\thttp://%s\t%s\n", n.Name(), n.APIAddress(), n.PeerAddress())
	}
	_ = out.Flush() // the terminal may be closed
	fmt.Fprintf(p.stdout, `
Try it:

  curl -X PUT -d Ada %[1]s/v1/kv/user:a                    # store
  curl %[1]s/v1/kv/user:a                                  # retrieve
  curl -X PUT -H 'If-Match: *' -d Eve %[1]s/v1/kv/user:a   # update
  curl -X DELETE %[1]s/v1/kv/user:a                        # delete
  %[3]s cluster status%[2]s

Ctrl-C stops it.
`, dialable(dev.APIAddress()), endpointHint(dialable(dev.APIAddress())), programName())
}

// dialable returns an address at which this machine reaches a listener. A listener on all
// interfaces reports an address that cannot be dialed, such as 0.0.0.0.
func dialable(listener string) string {
	host, port, err := net.SplitHostPort(listener)
	if ip := net.ParseIP(host); err == nil && (host == "" || (ip != nil && ip.IsUnspecified())) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listener
}

func endpointHint(address string) string {
	if address == defaultAddress {
		return ""
	}
	return " --endpoint " + address
}

// awaitReady waits until every shard has a leader and every replica is ready. If that takes long,
// it prints what is missing.
func awaitReady(p *program, dev *node.Dev, limit time.Duration) error {
	notYet := errors.New("see why with --log-level=info")
	for began := time.Now(); ; {
		ctx, cancel := context.WithTimeoutCause(p.ctx, 5*time.Second, notYet)
		err := dev.AwaitReady(ctx)
		cancel()
		if !errors.Is(err, notYet) {
			return err
		}
		if time.Since(began) >= limit {
			return fmt.Errorf("the cluster did not get ready within %s: %w", limit, err)
		}
		fmt.Fprint(p.stdout, stillWaiting(err))
	}
}

// stillWaiting formats the reason for waiting in lines of at most 80 columns. The reason needs
// wrapping because it grows with the number of shards.
func stillWaiting(reason error) string {
	text := &comment.Paragraph{Text: []comment.Text{comment.Plain(oneLine(reason))}}
	printer := comment.Printer{TextPrefix: "  "}
	return "Still waiting:\n" + string(printer.Text(&comment.Doc{Content: []comment.Block{text}}))
}
