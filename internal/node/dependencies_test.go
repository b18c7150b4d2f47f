package node_test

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
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcert"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func askRouter(r *node.Stack, method, path, token string) *httptest.ResponseRecorder {
	request, reply := httptest.NewRequest(method, "http://localhost"+path, nil), httptest.NewRecorder()
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	r.API.ServeHTTP(reply, request)
	return reply
}

// wantReadiness expects "ready" if reason is "", and otherwise a refusal that contains it.
func wantReadiness(t *testing.T, r *node.Stack, reason string) {
	t.Helper()
	reply := askRouter(r, "GET", "/v1/health/ready", "")
	if (reply.Code == http.StatusOK) != (reason == "") || !strings.Contains(reply.Body.String(), reason) {
		t.Errorf("ready says %d %s, want the reason %q", reply.Code, reply.Body, reason)
	}
	metrics := askRouter(r, "GET", "/metrics", "")
	if metrics.Code == http.StatusOK &&
		regexp.MustCompile(`(?m)^kvorum_server_ready\S* 1`).Match(metrics.Body.Bytes()) != (reason == "") {
		t.Errorf("kvorum_server_ready does not agree with the reason %q", reason)
	}
}

// holders lists the nodes that have a replica of the shard.
func (c *cluster) holders(shard wire.Shard) (nodes []int) {
	for i, n := range c.Nodes {
		if n.Replicas().Get(shard) != nil {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// TestTokensOutlastShardZero: also at servers that start meanwhile, one after a missed revocation.
func TestTokensOutlastShardZero(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		security := node.Security{Secrets: []access.Secret{secret}, PublicHealth: true}
		c := newCluster(t, withTLS(6, security))
		admin := client.Config{Token: secret.AdminToken(), TLS: trusting(t, secret)}
		token := c.createToken(admin)
		revoked, err := c.Connect(admin).CreateToken(t.Context(), "old", wire.Permissions{Admin: true})
		c.must(err)
		time.Sleep(5 * time.Second)
		zero, one := c.holders(0), c.holders(1)
		c.must(c.Nodes[one[0]].Close(t.Context()))
		_, err = c.Connect(admin).RevokeToken(t.Context(), "old")
		c.must(errors.Join(err, c.Nodes[zero[0]].CloseNow(t.Context()), c.Nodes[zero[1]].CloseNow(t.Context())))
		time.Sleep(70 * time.Second)

		c.restart(zero[2], security)
		router := c.AddRouter(node.RouterConfig{Security: security, Seeds: []string{c.Nodes[one[1]].PeerAddress()}})
		c.Links.SlowDown(c.Nodes[one[0]].Host)
		c.Nodes[one[0]].Start()
		for range 600 {
			if askRouter(c.Nodes[one[0]].Stack(), "GET", "/v1/cluster/table", revoked.Secret).Code == http.StatusOK {
				t.Fatal("a node accepts a token that was revoked while it was down")
			}
			time.Sleep(10 * time.Millisecond)
		}
		for i, r := range []*node.Stack{
			c.Nodes[one[0]].Stack(), c.Nodes[one[1]].Stack(), c.Nodes[zero[2]].Stack(), router.Stack(),
		} {
			wantReadiness(t, r, "")
			valid := askRouter(r, "PUT", "/v1/kv/app:a", token)
			old := askRouter(r, "PUT", "/v1/kv/app:a", revoked.Secret)
			if valid.Code/100 != 2 || old.Code != http.StatusUnauthorized {
				t.Errorf("server %d: the valid token gets %d %s, the revoked one %d",
					i, valid.Code, valid.Body, old.Code)
			}
		}
		security.StrictRevocation = true
		c.restart(one[1], security)
		time.Sleep(10 * time.Second)
		wantReadiness(t, c.Nodes[one[1]].Stack(), "--strict-revocation")
	})
}

func TestCutOffServersAreNotReady(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		security := node.Security{Secrets: []access.Secret{secret}, PublicHealth: true}
		c := newCluster(t, withTLS(3, security))
		router := c.AddRouter(node.RouterConfig{Security: security, Seeds: c.Config.Join[:1]})
		time.Sleep(10 * time.Second)
		leader := c.awaitLeader(0)
		c.Links.CutOff(c.Nodes[leader].Host, router.Host)
		for range 500 { // the election does not count
			wantReadiness(t, c.Nodes[(leader+1)%3].Stack(), "")
			time.Sleep(20 * time.Millisecond)
		}
		token := c.createToken(client.Config{Token: secret.AdminToken(), TLS: trusting(t, secret)})
		for _, r := range []*node.Stack{c.Nodes[leader].Stack(), router.Stack()} {
			wantReadiness(t, r, "reaches no shard")
			if reply := askRouter(r, "GET", "/v1/cluster/table", token); reply.Code != http.StatusServiceUnavailable {
				t.Errorf("a new token gets %d, so its client does not ask another node", reply.Code)
			}
		}
		c.Links.CutOff()
		time.Sleep(2 * time.Second)
		wantReadiness(t, c.Nodes[leader].Stack(), "")
		wantReadiness(t, router.Stack(), "")
	})
}

// TestRemovedNodeIsReadyWhileItForwards: it works as a router until it stops.
func TestRemovedNodeIsReadyWhileItForwards(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(4, node.Config{}))
		kv, removed := c.Connect(client.Config{}), c.Nodes[3]
		c.Nodes[3].Await("been removed", func() bool {
			time.Sleep(time.Second)
			_, _ = kv.DrainNode(t.Context(), "n4", false) // fails until the node has registered
			_, err := kv.RemoveNode(t.Context(), "n4")
			return err == nil
		})
		c.Nodes[3].Await("deleted its replicas", func() bool { return len(removed.Replicas().All()) == 0 })
		c.Nodes[3].KeepsRunning(5 * time.Second)
		wantReadiness(t, removed.Stack(), "")
		_, err := c.Connect(client.Config{}, c.Nodes[3]).Put(t.Context(), "a", nil)
		c.must(err)
		go func() {
			time.Sleep(node.DefaultDrainTime / 2)
			wantReadiness(t, removed.Stack(), "stopping")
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
		"deleted":           {"", os.RemoveAll},
		"replaced":          {"", replaceByCopy},
		"record":            {"node.json", os.Remove},
		"replica replaced":  {"shard-1", replaceByCopy},
		"log":               {"shard-1/raft.db", os.Remove},
		"journal":           {"journal", os.Remove},
		"journal truncated": {"journal", func(path string) error { return os.Truncate(path, 0) }},
		"identity":          {"shard-1/identity.json", os.Remove},
		"snapshots":         {"shard-1/snapshots", os.RemoveAll},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := newCluster(t, inMemory(1, node.Config{}))
			kv := c.Connect(client.Config{})
			_, err := kv.Put(t.Context(), "a", nil)
			c.must(err)
			_, err = kv.Snapshot(t.Context(), 1)
			c.must(err)
			c.Nodes[0].KeepsRunning(2 * node.DataCheckInterval)
			c.must(test.damage(filepath.Join(c.Config.DataDir, "n1", test.path)))
			ctx, cancel := context.WithTimeout(t.Context(), 2*node.DataCheckInterval)
			defer cancel()
			if err := c.Nodes[0].Wait(ctx); err == nil ||
				!strings.Contains(err.Error(), "deleted, replaced or unmounted") {
				t.Errorf("the node ends with %v", err)
			}
			wantReadiness(t, c.Nodes[0].Stack(), "stopping")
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
		long, short := newCertificate(t, authority), testcert.New(t, authority, 20*time.Second, certifiedHosts...)
		options := inMemory(3, node.Config{})
		options.Change = func(i int, cfg *node.Config) {
			own := long
			if i == 0 {
				own = short
			}
			cfg.Security = node.Security{
				Certificate:     own.File,
				Key:             own.KeyFile,
				PeerCertificate: own.File,
				PeerKey:         own.KeyFile,
				PeerAuthority:   authority.File,
			}
		}
		c := newCluster(t, options)
		install := func(next *testcert.Certificate) {
			c.must(errors.Join(os.Rename(next.File, short.File), os.Rename(next.KeyFile, short.KeyFile)))
			time.Sleep(5 * time.Second)
		}
		leads := func() bool { return c.awaitLeader(0) == 0 || c.awaitLeader(1) == 0 }
		config := client.Config{TLS: &tls.Config{InsecureSkipVerify: true}}
		c.Nodes[0].Await("led a shard", leads)
		c.must(os.Remove(short.KeyFile))
		time.Sleep(5 * time.Second)
		install(testcert.New(t, authority, -time.Second, certifiedHosts...))
		wantReadiness(t, c.Nodes[0].Stack(), "") // with the old one

		time.Sleep(time.Until(short.Parsed.NotAfter) + 2*time.Second)
		wantReadiness(t, c.Nodes[0].Stack(), "renew it")
		_, findings := c.send(config, "GET", c.Nodes[0], "/v1/cluster/findings", "")
		if !strings.Contains(findings, "renew it") {
			t.Errorf("the findings are %s", findings)
		}
		c.Nodes[0].Await("given up leading", func() bool { return !leads() })

		renewed := newCertificate(t, authority)
		install(renewed)
		c.Links.CutOff(c.Nodes[0].Host) // all connections must be made again
		c.Links.CutOff()
		_, err := c.Connect(config, c.Nodes[0]).Put(t.Context(), "a", nil)
		c.must(err)
		if reply, body := c.send(config, "GET", c.Nodes[0], "/v1/health/ready",
			""); reply.StatusCode != http.StatusOK || !reply.TLS.PeerCertificates[0].Equal(renewed.Parsed) {
			t.Errorf("not ready with the new certificate: %s", body)
		}
	})
}

func TestOldConnectionsStayWhenAllCertificatesExpire(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		authority := newCertificate(t, nil)
		own := testcert.New(t, authority, 5*time.Second, certifiedHosts...)
		security := node.Security{PeerCertificate: own.File, PeerKey: own.KeyFile, PeerAuthority: authority.File}
		c := newCluster(t, inMemory(3, node.Config{Security: security}))
		time.Sleep(9 * time.Second)
		_, err := c.Connect(client.Config{}, c.Nodes[c.awaitLeader(1)]).Put(t.Context(), "a", nil)
		c.must(err)
	})
}

// TestCallsLeaveALeaderThatHangs: they come at the moment at which it stops, at another node.
func TestCallsLeaveALeaderThatHangs(t *testing.T) {
	for name, call := range map[string]func(context.Context, *client.Client) error{
		"get": func(ctx context.Context, kv *client.Client) error {
			_, err := kv.Get(ctx, "a")
			return err
		},
		"put": func(ctx context.Context, kv *client.Client) error {
			_, err := kv.Put(ctx, "a", nil)
			return err
		},
		"backup": func(ctx context.Context, kv *client.Client) error {
			return kv.Backup(ctx, func(io.Reader) error { return nil })
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := newCluster(t, inMemory(4, node.Config{}))
			other := slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool { return n.Replicas().Get(1) == nil })
			kv := c.Connect(client.Config{}, c.Nodes[other])
			_, err := kv.Put(t.Context(), "a", nil)
			c.must(errors.Join(err, call(t.Context(), kv)))
			c.Links.Hang(c.Nodes[c.awaitLeader(1)].Host)
			start := time.Now()
			if err := call(t.Context(), kv); err != nil || time.Since(start) >= 3*time.Second {
				t.Errorf("%v after %s", err, time.Since(start))
			}
		})
	}
}
