package node_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestSecretIsReplacedWhileClientsWrite follows "Replace the secret" in docs/security.md.
func TestSecretIsReplacedWhileClientsWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		old, next := access.NewSecret(), access.NewSecret()
		c := newCluster(t, withTLS(3, withSecrets(old)))
		token := c.createToken(client.Config{Token: old.AdminToken(), TLS: trusting(t, old)})

		c.whileWriting(client.Config{Token: token, TLS: trusting(t, old)}, func() {
			c.restartEach(withSecrets(old, next), 0, 1, 2)
		})
		c.whileWriting(client.Config{Token: token, TLS: trusting(t, old, next)}, func() {
			c.restartEach(withSecrets(next, old), 0, 1, 2)
			c.restartEach(withSecrets(next), 0, 1, 2)
		})
		c.whileWriting(client.Config{Token: token, TLS: trusting(t, next)}, func() {})

		c.refuses(client.Config{Token: old.AdminToken(), TLS: trusting(t, next)},
			peer.NewSecurity([]access.Secret{old}))
	})
}

// TestRunningClusterIsProtectedWhileClientsWrite follows "Protect a cluster that is running" in
// docs/security.md.
func TestRunningClusterIsProtectedWhileClientsWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		c := newCluster(t, withTLS(3, node.Security{Insecure: true}))
		var token string
		c.whileWriting(client.Config{}, func() {
			c.restartEach(node.Security{
				Secrets:   []access.Secret{secret},
				Insecure:  true,
				Anonymous: wire.Permissions{Admin: true},
			}, 0, 1, 2)
			token = c.createToken(client.Config{})
		})
		c.whileWriting(client.Config{}, func() { c.restartEach(withSecrets(secret), 0) }, c.Nodes[1:]...)
		c.whileWriting(client.Config{Token: token, TLS: trusting(t, secret)}, func() {
			c.restartEach(withSecrets(secret), 1, 2)
		})

		c.refuses(client.Config{TLS: trusting(t, secret)}, nil)
	})
}

// TestRevokedTokenEndsEverywhere: within a second each node refuses the token, and ends its
// watches.
func TestRevokedTokenEndsEverywhere(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secret := access.NewSecret()
		c := newCluster(t, withTLS(4, withSecrets(secret))) // one has no replica of shard 0
		admin := client.Config{Token: secret.AdminToken(), TLS: trusting(t, secret)}
		app := client.Config{Token: c.createToken(admin), TLS: admin.TLS}
		ended := make(chan error, len(c.Nodes))
		for _, n := range c.Nodes {
			ready := make(chan struct{})
			go func(kv *client.Client) { ended <- watchToEnd(t.Context(), kv, ready) }(c.Connect(app, n))
			<-ready
		}
		time.Sleep(confirmPhase)
		go func() { _, _ = c.Connect(admin).RevokeToken(t.Context(), "app") }() // the time counts from the call
		time.Sleep(time.Second)
		if len(ended) < len(c.Nodes) {
			t.Fatalf("%d of %d watches have ended", len(ended), len(c.Nodes))
		}
		app.Retry.MaxAttempts = 1
		for _, n := range c.Nodes {
			_, err := c.Connect(app, n).Get(t.Context(), "app:1")
			for _, err := range []error{err, <-ended} {
				if !strings.Contains(fmt.Sprint(err), string(wire.CodeUnauthorized)) {
					t.Errorf("got %v", err)
				}
			}
		}
	})
}

// confirmPhase keeps the revocation away from the confirmation that each node asks for every 5 s,
// which would bring the news, too.
const confirmPhase = 6 * time.Second

func watchToEnd(ctx context.Context, kv *client.Client, ready chan<- struct{}) (last error) {
	for event, err := range kv.Watch(ctx, client.WatchOptions{Prefix: "app:"}) {
		if last = err; err == nil && event.Kind == wire.EventReady {
			close(ready)
		}
	}
	return last
}

func withSecrets(secrets ...access.Secret) node.Security { return node.Security{Secrets: secrets} }

// trusting is what a client makes of the output of 'kvorum secret ca'.
func trusting(t *testing.T, secrets ...access.Secret) *tls.Config {
	config := &tls.Config{RootCAs: x509.NewCertPool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	for _, secret := range secrets {
		certificate, err := access.NewAuthority(secret).PEM()
		if err != nil {
			t.Fatal(err)
		}
		config.RootCAs.AppendCertsFromPEM(certificate)
	}
	return config
}

// createToken returns a token of the name app, which may write app:.
func (c *cluster) createToken(admin client.Config) string {
	c.t.Helper()
	created, err := c.Connect(admin).CreateToken(c.t.Context(), "app", wire.Permissions{Write: []string{"app:"}})
	c.must(err)
	return created.Secret
}

// restartEach restarts nodes one after the other. Each must catch up before the next one stops.
func (c *cluster) restartEach(security node.Security, nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		c.restart(i, security)
		for _, r := range c.Nodes[i].Replicas().All() {
			c.Nodes[i].Await("caught up", func() bool { return r.Controller().Status().Ready })
		}
	}
}

// whileWriting increments a counter in each shard until do has returned. Each call must succeed,
// and count once.
func (c *cluster) whileWriting(config client.Config, do func(), nodes ...*testcluster.Node) {
	c.t.Helper()
	kv, done, result := c.Connect(config, nodes...), make(chan struct{}), make(chan error, 1)
	go func() {
		counts := map[string]int64{}
		for {
			for _, key := range []string{"app:a", "app:b"} {
				got, _, err := kv.Increment(c.t.Context(), key, 1)
				if before, known := counts[key]; err != nil || (known && got != before+1) {
					result <- fmt.Errorf("%s after %d: got %d, %v", key, before, got, err)
					return
				}
				counts[key] = got
			}
			select {
			case <-done:
				result <- nil
				return
			case <-time.After(500 * time.Millisecond):
			}
		}
	}()
	do()
	close(done)
	c.must(<-result)
}

// refuses checks that no node accepts this client, or a node with this security.
func (c *cluster) refuses(config client.Config, security *peer.Security) {
	c.t.Helper()
	for _, n := range c.Nodes {
		if _, err := c.Connect(config, n).Get(c.t.Context(), "app:a"); !errors.Is(err, client.ErrNotAllowed) {
			c.t.Errorf("a client at %s: got %v", n.Name(), err)
		}
		_, _, err := security.Dial(c.t.Context(), peer.Identity{Cluster: c.Config.Cluster}, peer.API, peer.Target{
			Address: n.PeerAddress(),
			Dial:    c.Dial,
		})
		if err == nil {
			c.t.Errorf("%s accepts the node", n.Name())
		}
	}
}
