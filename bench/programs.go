package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/bench/cluster"
	"github.com/kvorum/kvorum/internal/testkit/process"
)

// preparePrograms builds the programs that the scenarios need, unless a flag provides them. It also
// checks the other requirements, so that anything missing is reported before the first scenario
// runs.
func (o *options) preparePrograms(ctx context.Context, scenarios []scenario) (err error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(o.work, &disk); err != nil || disk.Type == unix.TMPFS_MAGIC {
		return errors.Join(fmt.Errorf("%s is no directory on a disk: name one with --work", o.work), err)
	}
	needed := map[string]bool{}
	for _, s := range scenarios {
		for _, d := range s.sides {
			needed[d.system] = true
			needed["haproxy"] = needed["haproxy"] || d.entry == haproxy
		}
	}
	if _, err := exec.LookPath(o.redis); err != nil && needed["redis"] {
		return fmt.Errorf("install the package redis-server, or leave redis out of --systems: %w", err)
	}
	if _, err := process.FindHAProxy(); err != nil && needed["haproxy"] {
		return fmt.Errorf("install the package haproxy, or name its program in the variable HAPROXY: %w", err)
	}
	if o.kvorum == "" && (needed["kvorum"] || needed["secure"]) {
		// Build kvorum in the root module. In the bench module, etcd could change the versions of
		// libraries that both use.
		if o.profile {
			o.kvorum, err = build(ctx, ".", "kvorum-profiled", "-overlay", "bench/testdata/overlay.json",
				"./cmd/kvorum")
		} else {
			o.kvorum, err = build(ctx, ".", "kvorum", "./cmd/kvorum")
		}
	}
	if err == nil && o.etcd == "" && needed["etcd"] {
		o.etcd, err = build(ctx, "bench", "etcd", "go.etcd.io/etcd/server/v3")
	}
	if err == nil && needed["bare"] {
		o.bare, err = build(ctx, "bench", "bare", "-buildvcs=false", "./bare")
	}
	return err
}

func build(ctx context.Context, module, name string, args ...string) (string, error) {
	if _, err := os.Stat("bench/go.mod"); err != nil {
		return "", fmt.Errorf("run bench in the root of the repository: %w", err)
	}
	program, err := filepath.Abs(filepath.Join("bin", name))
	if err != nil {
		return "", err
	}
	progress("building bin/%s", name)
	command := exec.CommandContext(ctx, "go", append([]string{"build", "-C", module, "-o", program}, args...)...)
	command.Stderr = os.Stderr
	if err := command.Run(); err != nil {
		return "", fmt.Errorf("building %s: %w", name, err)
	}
	return program, nil
}

// start runs a new, empty cluster for a side.
func (o *options) start(ctx context.Context, s scenario, d side) (*cluster.Cluster, error) {
	var flags []string
	if d.shards > 0 {
		flags = append(flags, fmt.Sprint("--shards=", d.shards))
	}
	if d.layout.Voters != 3 {
		flags = append(flags, fmt.Sprint("--replicas=", d.layout.Voters))
	}
	if d.maxRequests > 0 {
		flags = append(flags, fmt.Sprint("--max-requests=", d.maxRequests))
	}
	systems := map[string]cluster.System{
		"kvorum":   cluster.Kvorum(o.kvorum, append(strings.Fields(o.kvorumFlags), flags...)),
		"secure":   cluster.SecureKvorum(o.kvorum, append(strings.Fields(o.kvorumFlags), flags...)),
		"baseline": cluster.Kvorum(o.baseline, flags),
		"etcd":     cluster.Etcd(o.etcd, o.etcdConnections),
		"redis":    cluster.Redis(o.redis),
		"bare":     cluster.BareHTTP(o.bare),
	}
	c, err := cluster.Start(ctx, systems[d.system], d.layout, o.work, filepath.Join(o.out, "logs", s.name+"-"+d.name()))
	if err != nil {
		return nil, err
	}
	if err := c.KeepShards(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (o *options) profiles(d side) bool {
	return o.profile && (d.system == "kvorum" || d.system == "secure")
}

func (o *options) saveProfiles(ctx context.Context, s scenario, d side, c *cluster.Cluster, during func() error) error {
	progress("  profile of %s", d.name())
	directory := filepath.Join(o.out, "profiles")
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return err
	}
	return c.Profile(ctx, filepath.Join(directory, s.name+"-"+d.name()), during)
}
