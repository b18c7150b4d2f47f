package test

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// cluster does with pods what Kubernetes and docs/kubernetes.md do.
type cluster struct {
	*kubelet
	first     []string // the pods of the StatefulSet
	clusterID string
	writes    int
}

func TestClusterInContainers(t *testing.T) {
	c := &cluster{kubelet: newKubelet(t)}
	for i := range *c.nodes.Spec.Replicas {
		c.first = append(c.first, fmt.Sprint(c.nodes.Name, "-", i))
	}
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"creation", c.create},
		{"rolling update", c.update},
		{"pods exchange their addresses", c.exchangeAddresses},
		{"lost volume", c.loseVolume},
		{"a fourth pod comes and goes", c.scale},
	} {
		start := time.Now()
		step.do()
		for _, pod := range c.first {
			c.count(pod)
		}
		t.Logf("%s: %s", step.name, time.Since(start).Round(time.Second))
	}
}

func (c *cluster) create() {
	c.startJob()
	for _, pod := range c.first {
		c.start(pod, c.newAddress())
	}
	c.publish(c.first...)
	_, c.clusterID, _ = strings.Cut(c.awaitSuccess(c.init.Name), "created cluster kvorum with id ")
	if c.clusterID == "" {
		c.t.Fatal("the job has created no cluster")
	}
	c.awaitReady(c.first...)
	c.exec("kvorum-0", "cluster", "rebalance")
	c.want(c.exec("kvorum-0", "cluster", "status"), "any one zone")
	c.exec("kvorum-0", "token", "create", "my-app", "--write", "app:")
}

func (c *cluster) update() {
	for i, pod := range slices.Backward(c.first) {
		c.stop(pod)
		c.count(c.first[(i+1)%len(c.first)])
		c.add(pod)
	}
}

// exchangeAddresses kills all pods. For a while each name then leads to another node.
func (c *cluster) exchangeAddresses() {
	old := maps.Clone(c.pods)
	for _, pod := range c.first {
		c.kill(pod)
	}
	for i, pod := range c.first {
		c.start(pod, old[c.first[(i+1)%len(c.first)]])
	}
	c.publish(c.first...)
	c.awaitReady(c.first...)
}

// loseVolume takes the pod at which the job creates clusters.
func (c *cluster) loseVolume() {
	c.kill("kvorum-0")
	check(c.t, os.RemoveAll(c.claim("kvorum-0")))
	c.startJob()
	c.start("kvorum-0", c.newAddress())
	c.await("the empty node to serve", func() error { return c.probe("kvorum-0", c.node().ReadinessProbe) })
	if c.probe("kvorum-0", c.node().StartupProbe) == nil {
		c.t.Fatal("a pod without replicas counts as available, so the disruption budget lets another one stop")
	}
	c.publish("kvorum-0")
	c.awaitReady("kvorum-0")
	c.kill("kvorum-1")
	c.count("kvorum-0")
	c.add("kvorum-1")
	c.want(c.awaitSuccess(c.init.Name), "exists already, with id "+c.clusterID)
}

func (c *cluster) scale() {
	c.add("kvorum-3")
	c.exec("kvorum-0", "cluster", "rebalance")
	c.count("kvorum-3")
	c.exec("kvorum-0", "cluster", "remove", "kvorum-3")
	c.stop("kvorum-3")
}

func (c *cluster) startJob() { c.run(c.init.Name, c.init.Spec.Template.Spec, c.newAddress()) }

func (c *cluster) start(pod string, at netip.Addr) {
	c.run(pod, c.nodes.Spec.Template.Spec, at)
	c.await(pod+" to live", func() error { return c.probe(pod, c.node().LivenessProbe) })
}

func (c *cluster) add(pod string) {
	c.start(pod, c.newAddress())
	c.publish(pod)
	c.awaitReady(pod)
}

func (c *cluster) awaitReady(pods ...string) {
	for _, pod := range pods {
		c.await(pod+" to be ready", func() error {
			return c.probe(pod, c.node().StartupProbe, c.node().ReadinessProbe)
		})
	}
}

// count increments a key of each shard, and so checks that no earlier increment is lost.
func (c *cluster) count(pod string) {
	c.writes++
	for _, key := range []string{"a", "b", "c"} {
		if sum := c.exec(pod, "incr", key, "--attempts=0", "--timeout=1m"); sum != fmt.Sprint(c.writes) {
			c.t.Fatalf("%s is %s after %d increments", key, sum, c.writes)
		}
	}
}

// exec is 'kubectl exec POD -- /kvorum'.
func (c *cluster) exec(pod string, args ...string) string {
	return c.docker(append([]string{"exec", c.container(pod), "/kvorum"}, args...)...)
}

func (c *cluster) want(text, part string) {
	c.t.Helper()
	if !strings.Contains(text, part) {
		c.t.Fatalf("%q is missing in:\n%s", part, text)
	}
}
