package node_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestCutOffNodesRefuseTokensAfterAMinute cuts off two of four nodes. One has a replica of shard 0,
// whose table gets old. The other has none, and still reaches that replica.
func TestCutOffNodesRefuseTokensAfterAMinute(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		strict := withSecrets(secret)
		strict.StrictRevocation = true
		c := newCluster(t, withTLS(4, strict))
		admin := client.Config{Token: secret.AdminToken(), TLS: trusting(t, secret)}
		app := client.Config{Token: c.createToken(admin), TLS: admin.TLS}
		c.Nodes[0].Await("given a replica to the fourth node", c.isBalanced)
		with := slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool { return n.Replicas().Get(0) != nil })
		without := slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool { return n.Replicas().Get(0) == nil })
		minority := []*testcluster.Node{c.Nodes[with], c.Nodes[without]}
		expect := func(when string, config client.Config, want wire.Code) {
			t.Helper()
			for _, n := range minority {
				if got := c.fetchTable(config, n); got != want {
					t.Errorf("%s, %s: got %q, want %q", when, n.Name(), got, want)
				}
			}
		}

		accept := func() bool { return c.fetchTable(app, minority[0]) == "" && c.fetchTable(app, minority[1]) == "" }
		c.Nodes[with].Await("accepted the token", accept)
		c.Links.CutOff(minority[0].Host, minority[1].Host)
		time.Sleep(54 * time.Second) // the last confirmation may be 5 s older than the cut
		expect("before the minute is over", app, "")
		time.Sleep(6 * time.Second)
		expect("after a minute", app, wire.CodeNotReady)
		expect("with the secret", admin, "")
		time.Sleep(15 * time.Second) // longer than one attempt to confirm
		expect("later", app, wire.CodeNotReady)

		c.Links.CutOff()
		c.Nodes[with].Await("accepted the token again", accept)
	})
}

// isBalanced reports whether each node has a replica, and each of the two shards has three.
func (c *cluster) isBalanced() bool {
	replicas := 0
	for _, n := range c.Nodes {
		if len(n.Replicas().All()) == 0 {
			return false
		}
		replicas += len(n.Replicas().All())
	}
	return replicas == 2*3
}

// fetchTable returns the code of the refusal, or "". The call needs a token, but no other node.
func (c *cluster) fetchTable(config client.Config, n *testcluster.Node) wire.Code {
	c.t.Helper()
	_, body := c.send(config, "GET", n, "/v1/cluster/table", "")
	var problem wire.Problem
	c.must(json.Unmarshal([]byte(body), &problem))
	return problem.Code
}
