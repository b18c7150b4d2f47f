//go:build integration

package jepsenlite

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

const (
	projectDirectory = ".."
	maxImage         = 25_000_000 // bytes
	// Long enough to include a health check of each container.
	idleFor = 30 * time.Second
	// Share of one core. The goal is 0.10. Between 0.084 and 0.136 was measured, for reasons that
	// are not all known. A node with a busy loop uses far more.
	idleLimit = 0.20
	downGoal  = 15 * time.Second
)

// deployment is a running deployment of docker-compose.yml, with a client that uses HAProxy.
type deployment struct {
	*cluster.Compose
	kv *client.Client
}

// TestCompose runs the unchanged docker-compose.yml. It begins with an engine that may have no
// images, and ends with data that survived a restart.
func TestCompose(t *testing.T) {
	if !nightly { // the long form measures times
		t.Parallel()
	}
	ctx := within(t, 40*time.Minute) // the complete word list takes 12 minutes on a busy host
	c, err := cluster.NewCompose(ctx, projectDirectory, fmt.Sprintf("kvorum-test-%d", os.Getpid()),
		cluster.ComposeNodes)
	check(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if t.Failed() {
			logs, _ := c.Do(ctx, "logs", "--no-color", "--tail=40")
			t.Log(logs)
		}
		if err := c.Remove(); err != nil {
			t.Error(err)
		}
	})
	d := &deployment{Compose: c}
	t.Cleanup(func() {
		if d.kv != nil {
			_ = d.kv.Close()
		}
	})

	// Each step needs the previous one.
	for _, step := range []struct {
		name string
		run  func(context.Context, *testing.T, *deployment)
		runs bool
	}{
		{"up from nothing", upFromNothing, true},
		{"containers", containersAreHardened, true},
		{"through HAProxy", throughHAProxy, true},
		{"in step", routerKeepsHAProxyInStep, true},
		{"reads after writes", readsAreFastAfterWrites, nightly},
		{"idle", idleClusterUsesLittleCPU, nightly},
		{"memory", quotaIsBelowTheLimit, true},
		{"small container", smallContainerIsNotKilled, true},
		{"reload", haproxyReloads, true},
		{"healthy", allBecomeHealthy, true},
		{"observe", dashboardQueriesHaveData, nightly},
		{"kill leaders", writesAfterKills, nightly},
		{"a leader is not heard", leaderThatNobodyHears, nightly},
		{"words", wordsThroughHAProxy, nightly},
		{"down and up", downAndUpKeepsData, true},
		{"grow", growsWithoutReload, nightly},
		{"wiped volume", wipedFirstNodeJoinsAgain, nightly},
	} {
		if step.runs && !t.Run(step.name, func(t *testing.T) { step.run(ctx, t, d) }) {
			return
		}
	}
}

// ready waits until all replicas are ready and each shard has a leader, as seen through
// HAProxy.
func (d *deployment) ready(ctx context.Context, t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	check(t, cluster.WaitFor(ctx, "the deployment to be whole", func(ctx context.Context) error {
		if body, err := get(ctx, "http://"+d.Ops+"/healthz"); err != nil {
			return fmt.Errorf("%w: %s", err, body)
		}
		status, err := d.kv.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		for _, shard := range status.Shards {
			if shard.Leader == "" {
				return fmt.Errorf("shard %d has no leader", shard.Shard)
			}
			for _, replica := range shard.Replicas {
				if replica.Status == nil || !replica.Status.Ready {
					return fmt.Errorf("%s is not ready: %s", replica.ID, replica.Error)
				}
			}
		}
		if len(status.Shards) != 3 {
			return fmt.Errorf("%d shards", len(status.Shards))
		}
		return nil
	}))
}

// leader returns the service that leads a shard. It waits until that is a different one from but,
// if given.
func (d *deployment) leader(ctx context.Context, t *testing.T, shard wire.Shard, but ...string) string {
	t.Helper()
	leader := ""
	check(t, cluster.WaitFor(ctx, fmt.Sprintf("shard %d to have a leader", shard), func(ctx context.Context) error {
		status, err := d.kv.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		if leader = status.Shards[shard].Leader; leader == "" || slices.Contains(but, leader) {
			return fmt.Errorf("leader: %q", leader)
		}
		return nil
	}))
	return leader
}

// upFromNothing does what a user does: build the images, and run "up -d" with a project name and
// two ports.
func upFromNothing(ctx context.Context, t *testing.T, d *deployment) {
	start := time.Now()
	if nightly {
		check(t, d.BuildImages(ctx))
	} else {
		program, err := cluster.BuildStatic(ctx, t.TempDir())
		check(t, err)
		check(t, d.BuildImagesFrom(ctx, program))
	}
	t.Logf("images: %s", time.Since(start).Round(100*time.Millisecond))
	start = time.Now()
	check(t, d.Up(ctx))
	up := time.Since(start)
	d.administer(ctx, t)
	d.ready(ctx, t)
	t.Logf("up -d: %s; from nothing to three ready nodes behind HAProxy: %s",
		up.Round(100*time.Millisecond), time.Since(start).Round(100*time.Millisecond))
	want := []string{"init exited"}
	for _, service := range d.Services() {
		want = append(want, service+" running")
	}
	slices.Sort(want)
	check(t, cluster.WaitFor(ctx, "init to end, and all others to run", func(ctx context.Context) error {
		states, err := d.States(ctx)
		if err == nil && !slices.Equal(states, want) {
			err = fmt.Errorf("the containers are %q, want %q", states, want)
		}
		return err
	}))
}

// wipedFirstNodeJoinsAgain: "up" runs init again, at a node that has lost its volume.
func wipedFirstNodeJoinsAgain(ctx context.Context, t *testing.T, d *deployment) {
	_, err := d.Do(ctx, "rm", "--stop", "--force", "n1")
	check(t, err)
	_, err = d.Docker(ctx, "volume", "rm", d.Project+"_n1")
	check(t, err)
	_, err = d.Grow(ctx, "up", "-d")
	check(t, err)
	value, err := d.Do(ctx, "exec", "-T", "n1", "/kvorum", "get", "demo:a", "--attempts=0", "--timeout=1m")
	if err != nil || !strings.Contains(value, "kept demo:a") {
		t.Errorf("n1 reads %q, %v", value, err)
	}
}

// administer makes the client. Until then administration is refused.
func (d *deployment) administer(ctx context.Context, t *testing.T) {
	t.Helper()
	check(t, d.Administer(ctx))
	for _, path := range []string{"/v1/cluster", "/v1/tokens", "/metrics"} {
		body, err := get(ctx, "http://"+d.API+path)
		if err == nil || !strings.Contains(string(body), "not-applied") {
			t.Errorf("%s without a token: %v, %s", path, err, body)
		}
	}
	var err error
	d.kv, err = client.New(client.Config{
		Endpoints:      []string{d.URL()},
		Timeout:        time.Minute,
		AttemptTimeout: 5 * time.Second,
	})
	check(t, err)
}

// throughHAProxy stores and reads a key of each shard. The receipt must name the shard and a
// container.
func throughHAProxy(ctx context.Context, t *testing.T, d *deployment) {
	for _, key := range []string{"demo:`", "demo:a", "demo:b"} {
		// The last bytes are 96, 97 and 98, which belong to shards 0, 1 and 2.
		shard := wire.Shard(key[len(key)-1]) % 3
		written, err := d.kv.Put(ctx, key, []byte("kept "+key))
		check(t, err)
		read, err := d.kv.Get(ctx, key)
		check(t, err)
		if string(read.Value) != "kept "+key {
			t.Errorf("%q reads %q", key, read.Value)
		}
		if written.Receipt.Shard != shard || !slices.Contains(d.Nodes(), written.Receipt.Node) {
			t.Errorf("%q was written in shard %d by %q, want shard %d",
				key, written.Receipt.Shard, written.Receipt.Node, shard)
		}
	}
}

// idleClusterUsesLittleCPU measures the CPU time of an idle cluster from the containers' cgroups.
// The goal is 10 % of a core. The limit is higher, because the same work takes more CPU time on
// slow or shared cores.
func idleClusterUsesLittleCPU(ctx context.Context, t *testing.T, d *deployment) {
	before, err := d.CPU(ctx, d.Services()...)
	check(t, err)
	if !await.Sleep(ctx, idleFor) {
		t.Fatal(ctx.Err())
	}
	after, err := d.CPU(ctx, d.Services()...)
	check(t, err)
	part := 0.0
	for service, now := range after {
		// Each container has its own measuring time, because a busy engine takes seconds to report
		// all of them.
		part += float64(now.Used-before[service].Used) / float64(now.Read.Sub(before[service].Read))
	}
	t.Logf("idle: the %d containers use %.1f %% of a core", len(d.Services()), 100*part)
	if part > idleLimit {
		t.Errorf("idle containers use %.1f %% of a core, want at most %.0f", 100*part, 100*idleLimit)
	}
}

// downAndUpKeepsData removes all containers. The data must survive in the volumes.
func downAndUpKeepsData(ctx context.Context, t *testing.T, d *deployment) {
	start := time.Now()
	check(t, d.Down(ctx))
	down := time.Since(start)
	start = time.Now()
	check(t, d.Up(ctx))
	d.ready(ctx, t)
	up := time.Since(start)
	if nightly && down > downGoal { // HAProxy would otherwise wait 20 s for idle connections of this test
		t.Errorf("down took %s, want at most %s", down, downGoal)
	}
	d.waitHAProxyInStep(ctx, t, 0)
	t.Logf("down: %s; up again and ready: %s", down.Round(100*time.Millisecond), up.Round(100*time.Millisecond))
	read, err := d.kv.Get(ctx, "demo:a")
	check(t, err)
	if string(read.Value) != "kept demo:a" {
		t.Errorf("demo:a reads %q after down and up", read.Value)
	}
	if nightly {
		d.readWordsBack(ctx, t, readWords(t))
	}
}

const (
	readsAtOnce = 200
	readGoal    = 5 * time.Millisecond // of the median, on a quiet host
	// Limit for the test. Replicas that wait for the leader's next message take 100 to 200 ms.
	readLimit = 60 * time.Millisecond
)

// readsAreFastAfterWrites reads immediately after each write, through HAProxy, which sends two of
// three reads to followers.
func readsAreFastAfterWrites(ctx context.Context, t *testing.T, d *deployment) {
	var took []time.Duration
	for i := range readsAtOnce {
		key, value := keyOf(wire.Shard(i%3), "at-once:"), fmt.Sprint(i)
		_, err := d.kv.Put(ctx, key, []byte(value))
		check(t, err)
		start := time.Now()
		read, err := d.kv.Get(ctx, key)
		took = append(took, time.Since(start))
		check(t, err)
		if string(read.Value) != value {
			t.Fatalf("%q reads %q, want %q", key, read.Value, value)
		}
	}
	slices.Sort(took)
	median, p99 := took[len(took)/2], took[len(took)*99/100]
	t.Logf("%d reads, each right after a write of its key: median %s, p99 %s; the goal is a median below %s",
		len(took), median.Round(10*time.Microsecond), p99.Round(10*time.Microsecond), readGoal)
	if median > readLimit {
		t.Errorf("the median is %s, want at most %s", median, readLimit)
	}
}
