package node

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcert"
	"github.com/kvorum/kvorum/replica/rpc"
	"github.com/kvorum/kvorum/shardrouter"
)

var sixMachines = []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4", "192.0.2.5", "192.0.2.6"}

func askRouter(r *Stack, method, path, token string) *httptest.ResponseRecorder {
	request, reply := httptest.NewRequest(method, "http://localhost"+path, nil), httptest.NewRecorder()
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	r.API.ServeHTTP(reply, request)
	return reply
}

// wantReadiness expects "ready" if reason is "", and otherwise a refusal that contains it.
func wantReadiness(t *testing.T, r *Stack, reason string) {
	t.Helper()
	reply := askRouter(r, "GET", "/v1/health/ready", "")
	if (reply.Code == http.StatusOK) != (reason == "") || !strings.Contains(reply.Body.String(), reason) {
		t.Errorf("ready says %d %s, want the reason %q", reply.Code, reply.Body, reason)
	}
	if metrics := askRouter(r, "GET", "/metrics", ""); metrics.Code == http.StatusOK && regexp.MustCompile(`(?m)^kvorum_server_ready\S* 1`).Match(metrics.Body.Bytes()) != (reason == "") {
		t.Errorf("kvorum_server_ready does not agree with the reason %q", reason)
	}
}

// runRouter starts a standalone router that knows one node.
func (c *virtualCluster) runRouter(security Security, seed int) *Stack {
	r := NewStack(StackConfig{Auth: security.authConfig(), Peers: rpc.ClientConfig{Self: peer.Identity{Cluster: "virtual", Node: "router"}, Security: peer.NewSecurity(security.Secrets), Dial: c.dialFrom("router")}, Router: shardrouter.Config{
		Seeds: []string{c.hosts[seed] + ":7080"},
	}})
	go r.Run(c.t.Context())
	return r
}

// holders lists the nodes that have a replica of the shard.
func (c *virtualCluster) holders(shard wire.Shard) (nodes []int) {
	for i, n := range c.nodes {
		if n.replicas.Get(shard) != nil {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// TestTokensOutlastShardZero: also at servers that start meanwhile, one after a missed revocation.
func TestTokensOutlastShardZero(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		security := Security{Secrets: []access.Secret{secret}, PublicHealth: true}
		c := newVirtualCluster(t, security, sixMachines...)
		admin := client.Config{Token: secret.AdminToken(), TLS: trusting(t, secret)}
		token := c.createToken(admin)
		revoked, err := c.connect(admin).CreateToken(t.Context(), "old", wire.Permissions{Admin: true})
		c.must(err)
		time.Sleep(5 * time.Second)
		zero, one := c.holders(0), c.holders(1)
		c.must(c.nodes[one[0]].Close(t.Context()))
		_, err = c.connect(admin).RevokeToken(t.Context(), "old")
		c.must(errors.Join(err, c.nodes[zero[0]].closeNow(t.Context()), c.nodes[zero[1]].closeNow(t.Context())))
		time.Sleep(70 * time.Second)

		c.restart(zero[2], security)
		router := c.runRouter(security, one[1])
		c.links.slow.Store(c.hosts[one[0]])
		c.start(one[0], security)
		for range 600 {
			if askRouter(c.nodes[one[0]].stack, "GET", "/v1/cluster/table", revoked.Secret).Code == http.StatusOK {
				t.Fatal("a node accepts a token that was revoked while it was down")
			}
			time.Sleep(10 * time.Millisecond)
		}
		for i, r := range []*Stack{c.nodes[one[0]].stack, c.nodes[one[1]].stack, c.nodes[zero[2]].stack, router} {
			wantReadiness(t, r, "")
			valid, old := askRouter(r, "PUT", "/v1/kv/app:a", token), askRouter(r, "PUT", "/v1/kv/app:a", revoked.Secret)
			if valid.Code/100 != 2 || old.Code != http.StatusUnauthorized {
				t.Errorf("server %d: the valid token gets %d %s, the revoked one %d", i, valid.Code, valid.Body, old.Code)
			}
		}
		security.StrictRevocation = true
		c.restart(one[1], security)
		time.Sleep(10 * time.Second)
		wantReadiness(t, c.nodes[one[1]].stack, "--strict-revocation")
	})
}

func TestCutOffServersAreNotReady(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		security := Security{Secrets: []access.Secret{secret}, PublicHealth: true}
		c := newVirtualCluster(t, security, threeMachines...)
		router := c.runRouter(security, 0)
		time.Sleep(10 * time.Second)
		leader := c.awaitLeader(0)
		c.links.cutOff(c.hosts[leader], "router")
		for range 500 { // the election does not count
			wantReadiness(t, c.nodes[(leader+1)%3].stack, "")
			time.Sleep(20 * time.Millisecond)
		}
		token := c.createToken(client.Config{Token: secret.AdminToken(), TLS: trusting(t, secret)})
		for _, r := range []*Stack{c.nodes[leader].stack, router} {
			wantReadiness(t, r, "reaches no shard")
			if reply := askRouter(r, "GET", "/v1/cluster/table", token); reply.Code != http.StatusServiceUnavailable {
				t.Errorf("a new token gets %d, so its client does not ask another node", reply.Code)
			}
		}
		c.links.cutOff()
		time.Sleep(2 * time.Second)
		wantReadiness(t, c.nodes[leader].stack, "")
		wantReadiness(t, router, "")
	})
}

// TestRemovedNodeIsReadyWhileItForwards: it works as a router until it stops.
func TestRemovedNodeIsReadyWhileItForwards(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newVirtualCluster(t, Security{Insecure: true}, sixMachines[:4]...)
		kv, removed := c.connect(client.Config{}), c.nodes[3]
		c.waitUntil(3, "been removed", func() bool {
			time.Sleep(time.Second)
			_, _ = kv.DrainNode(t.Context(), "n4", false) // fails until the node has registered
			_, err := kv.RemoveNode(t.Context(), "n4")
			return err == nil
		})
		c.waitUntil(3, "deleted its replicas", func() bool { return len(removed.replicas.All()) == 0 })
		c.keepsRunning(3, 5*time.Second)
		wantReadiness(t, removed.stack, "")
		_, err := c.connect(client.Config{}, c.hosts[3]).Put(t.Context(), "a", nil)
		c.must(err)
		go func() {
			time.Sleep(DefaultDrainTime / 2)
			wantReadiness(t, removed.stack, "stopping")
		}()
		c.must(removed.Close(t.Context()))
	})
}

func TestNodeEndsWithoutItsFiles(t *testing.T) {
	replaceByCopy := func(path string) error {
		return errors.Join(os.Rename(path, path+".old"), os.CopyFS(path, os.DirFS(path+".old")))
	}
	for name, test := range map[string]struct {
		path   string
		damage func(string) error
	}{
		"deleted": {"", os.RemoveAll}, "replaced": {"", replaceByCopy}, "record": {"node.json", os.Remove},
		"replica replaced": {"shard-1", replaceByCopy}, "log": {"shard-1/raft.db", os.Remove}, "journal": {"journal", os.Remove},
		"journal truncated": {"journal", func(path string) error { return os.Truncate(path, 0) }},
		"identity":          {"shard-1/identity.json", os.Remove}, "snapshots": {"shard-1/snapshots", os.RemoveAll},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := newChangedCluster(t, Security{Insecure: true}, threeMachines[:1], func(string, *Config) {})
			kv := c.connect(client.Config{})
			_, err := kv.Put(t.Context(), "a", nil)
			c.must(err)
			_, err = kv.Snapshot(t.Context(), 1)
			c.must(err)
			c.keepsRunning(0, 2*dataCheckInterval)
			c.must(test.damage(filepath.Join(c.directory, "n1", test.path)))
			ctx, cancel := context.WithTimeout(t.Context(), 2*dataCheckInterval)
			defer cancel()
			if err := c.nodes[0].Wait(ctx); err == nil || !strings.Contains(err.Error(), "deleted, replaced or unmounted") {
				t.Errorf("the node ends with %v", err)
			}
			wantReadiness(t, c.nodes[0].stack, "stopping")
			if _, err := kv.Put(t.Context(), "a", []byte("lost")); err == nil {
				t.Error("a write was acknowledged")
			}
		})
	}
}

// TestCertificatesExpireAndAreRenewed: those of one node, which leads a shard.
func TestCertificatesExpireAndAreRenewed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		authority := newCertificate(t, nil)
		long, short := newCertificate(t, authority), testcert.New(t, authority, 20*time.Second, threeMachines...)
		c := newChangedCluster(t, Security{Insecure: true}, threeMachines, func(host string, cfg *Config) {
			own := long
			if host == threeMachines[0] {
				own = short
			}
			cfg.Security = Security{Certificate: own.File, Key: own.KeyFile, PeerCertificate: own.File, PeerKey: own.KeyFile, PeerAuthority: authority.File}
		})
		install := func(next *testcert.Certificate) {
			c.must(errors.Join(os.Rename(next.File, short.File), os.Rename(next.KeyFile, short.KeyFile)))
			time.Sleep(5 * time.Second)
		}
		leads := func() bool { return c.awaitLeader(0) == 0 || c.awaitLeader(1) == 0 }
		config := client.Config{TLS: &tls.Config{InsecureSkipVerify: true}}
		c.waitUntil(0, "led a shard", leads)
		c.must(os.Remove(short.KeyFile))
		time.Sleep(5 * time.Second)
		install(testcert.New(t, authority, -time.Second, threeMachines...))
		wantReadiness(t, c.nodes[0].stack, "") // with the old one

		time.Sleep(time.Until(short.Parsed.NotAfter) + 2*time.Second)
		wantReadiness(t, c.nodes[0].stack, "renew it")
		if _, findings := c.send(config, "GET", c.hosts[0], "/v1/cluster/findings", ""); !strings.Contains(findings, "renew it") {
			t.Errorf("the findings are %s", findings)
		}
		c.waitUntil(0, "given up leading", func() bool { return !leads() })

		renewed := newCertificate(t, authority)
		install(renewed)
		c.links.cutOff(c.hosts[0]) // all connections must be made again
		c.links.cutOff()
		_, err := c.connect(config, c.hosts[0]).Put(t.Context(), "a", nil)
		c.must(err)
		if reply, body := c.send(config, "GET", c.hosts[0], "/v1/health/ready", ""); reply.StatusCode != http.StatusOK || !reply.TLS.PeerCertificates[0].Equal(renewed.Parsed) {
			t.Errorf("not ready with the new certificate: %s", body)
		}
	})
}

func TestOldConnectionsStayWhenAllCertificatesExpire(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		authority := newCertificate(t, nil)
		own := testcert.New(t, authority, 5*time.Second, threeMachines...)
		c := newChangedCluster(t, Security{Insecure: true}, threeMachines, func(_ string, cfg *Config) {
			cfg.Security = Security{PeerCertificate: own.File, PeerKey: own.KeyFile, PeerAuthority: authority.File}
		})
		time.Sleep(9 * time.Second)
		_, err := c.connect(client.Config{}, c.hosts[c.awaitLeader(1)]).Put(t.Context(), "a", nil)
		c.must(err)
	})
}

// TestCallsLeaveALeaderThatHangs: they come at the moment at which it stops, at another node.
func TestCallsLeaveALeaderThatHangs(t *testing.T) {
	for name, call := range map[string]func(context.Context, *client.Client) error{
		"get": func(ctx context.Context, kv *client.Client) error { _, err := kv.Get(ctx, "a"); return err },
		"put": func(ctx context.Context, kv *client.Client) error { _, err := kv.Put(ctx, "a", nil); return err },
		"backup": func(ctx context.Context, kv *client.Client) error {
			return kv.Backup(ctx, func(io.Reader) error { return nil })
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := newVirtualCluster(t, Security{Insecure: true}, sixMachines[:4]...)
			other := slices.IndexFunc(c.nodes, func(n *Node) bool { return n.replicas.Get(1) == nil })
			kv := c.connect(client.Config{}, c.hosts[other])
			_, err := kv.Put(t.Context(), "a", nil)
			c.must(errors.Join(err, call(t.Context(), kv)))
			c.links.hanging.Store(c.hosts[c.awaitLeader(1)])
			start := time.Now()
			if err := call(t.Context(), kv); err != nil || time.Since(start) >= 3*time.Second {
				t.Errorf("%v after %s", err, time.Since(start))
			}
		})
	}
}
