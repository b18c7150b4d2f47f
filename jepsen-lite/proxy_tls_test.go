//go:build integration

package jepsenlite

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/internal/testkit/testcert"
)

// TestHAProxyTerminatesTLS: clients connect by HTTPS, with a token, and the permissions of the
// token count. Administration needs a token that allows it. The console works, too.
func TestHAProxyTerminatesTLS(t *testing.T) {
	ctx := within(t, 3*time.Minute)
	p := newHAProxyCluster(t, "--anonymous=none")
	file, authority := certificateFor(t, "localhost")
	var block process.PortBlock
	defer block.Close()
	ports, err := block.Take(1)
	check(t, err)
	address := process.Loopback(ports[0])
	p.h.SetEnv("KVORUM_LB_CERT="+file, "KVORUM_LB_TLS="+address)
	p.start(ctx, t)
	_, port, _ := net.SplitHostPort(address)
	connect := func(token string) *client.Client {
		kv, err := client.New(client.Config{
			Endpoints: []string{"https://localhost:" + port},
			Token:     token,
			TLS:       &tls.Config{RootCAs: authority},
			Timeout:   20 * time.Second,
		})
		check(t, err)
		t.Cleanup(func() { _ = kv.Close() })
		return kv
	}
	admin := connect(p.Token())
	created, err := admin.CreateToken(ctx, "app", wire.Permissions{Write: []string{"app:"}})
	check(t, err)
	app, nobody := connect(created.Secret), connect("")
	_, err = app.Put(ctx, "app:a", []byte("1"))
	check(t, err)
	for name, call := range map[string]func() error{
		"another key": func() error {
			_, err := app.Put(ctx, "other", []byte("1"))
			return err
		},
		"administration": func() error {
			_, err := app.TransferLeader(ctx, 0, "")
			return err
		},
		"no token": func() error {
			_, err := nobody.Get(ctx, "app:a")
			return err
		},
	} {
		if err := call(); !errors.Is(err, client.ErrNotAllowed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	t.Run("console", func(t *testing.T) { useConsole(ctx, t, "https://localhost:"+port, p.Token(), app) })
}

// useConsole signs in, follows both event streams, and saves a key. HAProxy spreads these requests
// over the nodes, so each must accept the cookie and the origin.
func useConsole(ctx context.Context, t *testing.T, url, token string, app *client.Client) {
	b := browsertest.Start(t)
	b.Open(url + "/console")
	b.Type("input[type=password]", token)
	b.Press(browsertest.Enter)
	b.WaitText("The cluster is healthy")
	b.Click(`nav [href="#data"]`)
	b.WaitText("Changes appear as they happen")
	b.ClickText("List")
	b.ClickText("app:a")
	b.Type("textarea", "2")
	b.ClickText("Save")
	b.WaitTextIn(".changes", "put app:a")
	if got, err := app.Get(ctx, "app:a"); err != nil || string(got.Value) != "2" {
		t.Errorf("the key is %q (%v), want 2", got.Value, err)
	}
}

// certificateFor makes a certificate for a host. The file has it and its key, as HAProxy wants it.
func certificateFor(t *testing.T, host string) (file string, authority *x509.CertPool) {
	t.Helper()
	c := testcert.New(t, nil, time.Hour, host)
	certificate, err := os.ReadFile(c.File)
	check(t, err)
	key, err := os.ReadFile(c.KeyFile)
	check(t, err)
	check(t, os.WriteFile(c.File, append(certificate, key...), 0o600))
	return c.File, c.Pool
}
