//go:build integration

package jepsenlite

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// TestClients tests client/python and client/js against three nodes with TLS and tokens.
func TestClients(t *testing.T) {
	files := httptest.NewServer(http.FileServer(http.Dir("..")))
	t.Cleanup(files.Close)
	c := startSecuredCluster(t, "--allowed-hosts="+files.Listener.Addr().String())
	drivers := []*clientDriver{
		startProcessDriver(t, "python", c.python(t, "testdata/clients/driver.py")),
		startProcessDriver(t, "asyncio", c.python(t, "testdata/clients/driver.py", "asyncio")),
		startProcessDriver(t, "node", c.command(t, c.Token(), "node", "testdata/clients/driver.mjs")),
		startBrowserDriver(t, files.URL),
	}
	check(t, c.goClient.PrepareRestore(t.Context(), wire.MaxBaseRevision)) // for the largest revisions
	var examples sync.WaitGroup
	examples.Go(func() { t.Run("examples", func(t *testing.T) { installedExamplesRun(t, c) }) })
	examples.Go(func() { t.Run("python-only", func(t *testing.T) { pythonTestsPass(t, c) }) })
	runClientTests(t, c, drivers, map[string]func(clientTest){
		"keys":           clientKeys,
		"bytes":          clientBytes,
		"numbers":        clientNumbers,
		"listings":       clientListings,
		"missing-checks": clientMissingChecks,
		"transactions":   clientTransactions,
		"refusals":       clientRefusals,
		"watch":          clientWatch,
		"lock":           clientLock,
		"lost-replies":   clientLostReplies,
		"cut-listing":    clientCutListing,
	})
	// These have timeouts of a few seconds, so they do not compete with the others for the CPU.
	timed := map[string]func(clientTest){
		"outcomes": clientOutcomes, "frozen": clientFrozenEndpoint, "cut-watch": clientCutWatch,
		"lock-queue": clientLockQueue, "lost-lock": clientLostLock, "deleted-lock": clientDeletedLock,
		"failed-acquire": clientFailedAcquire, "close-in-outage": clientClosesWatchInOutage,
	}
	if nightly {
		timed["silent-watch"] = clientSilentWatch
	}
	runClientTests(t, c, drivers, timed)
	examples.Wait()
	t.Run("failover", func(t *testing.T) { clientsSurviveFailover(t, c, drivers) })
}

// runClientTests runs all at once. They mostly wait, and t.Parallel would run one for each CPU.
func runClientTests(t *testing.T, c securedCluster, drivers []*clientDriver, tests map[string]func(clientTest)) {
	var all sync.WaitGroup
	for _, driver := range drivers {
		for name, test := range tests {
			all.Go(func() {
				t.Run(driver.name+"-"+name, func(t *testing.T) { test(clientTest{t, c, driver}) })
			})
		}
	}
	all.Wait()
}

type securedCluster struct {
	*cluster.Cluster
	goClient *client.Client
}

func startSecuredCluster(t *testing.T, flags ...string) securedCluster {
	c := newClusterWith(t, cluster.Options{TLS: true, Flags: flags})
	check(t, c.Start(within(t, time.Minute)))
	goClient, err := client.New(client.Config{
		Endpoints: c.Endpoints(),
		Token:     c.Token(),
		TLS:       c.TLS(),
	})
	check(t, err)
	t.Cleanup(func() { goClient.Close() })
	return securedCluster{c, goClient}
}

// Endpoints leaves out the token, which those of a Cluster have as a password.
func (c securedCluster) Endpoints() (urls []string) {
	for _, node := range c.Nodes {
		urls = append(urls, "https://"+node.API)
	}
	return urls
}

// command prepares a program that finds the cluster in its environment.
func (c securedCluster) command(t *testing.T, token, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "KVORUM_ENDPOINT="+strings.Join(c.Endpoints(), ","), "KVORUM_TOKEN="+token,
		"KVORUM_CA_CERT="+c.AuthorityFile(), "NODE_EXTRA_CA_CERTS="+c.AuthorityFile(),
		"NODE_OPTIONS=--experimental-global-webcrypto") // Debian 12 has Node 18
	return cmd
}

// clientTest is a test of one client.
type clientTest struct {
	*testing.T
	cluster securedCluster
	driver  *clientDriver
}

func (t clientTest) inBrowser() bool { return t.driver.name == "chromium" }

// connect makes a client of the given endpoints, or else of all nodes.
func (t clientTest) connect(endpoints ...string) remote {
	if endpoints == nil {
		endpoints = t.cluster.Endpoints()
	}
	return t.connectWith(t.cluster.Token(), 30*time.Second, endpoints...)
}

func (t clientTest) connectWith(token string, timeout time.Duration, endpoints ...string) remote {
	for _, endpoint := range endpoints {
		t.driver.allow(endpoint)
	}
	root := remote{t: t.T, driver: t.driver, prefix: t.Name() + ":"}
	return root.open(fmt.Sprintf(`new %q, {"token":%q,"timeoutMs":%d}`,
		strings.Join(endpoints, ","), token, timeout.Milliseconds()))
}

// await repeats a call until its reply matches.
func (r remote) await(call, pattern string) {
	r.t.Helper()
	check(r.t, cluster.WaitFor(within(r.t, time.Minute), pattern, func(context.Context) error {
		if reply := r.call(call); matchReply(pattern, reply) == nil {
			return fmt.Errorf("%s: %s", call, reply)
		}
		return nil
	}))
}

// installedExamplesRun installs each client from a copy of its directory, without a registry. It
// runs its example and the first program of its README.
func installedExamplesRun(t *testing.T, c securedCluster) {
	const want = "tea: ordered\nmilk: ordered\ncake: only two orders a minute\njam: sign in first\n" +
		"new report: milk, tea\n" +
		"user:a eve\ntrue\n"
	token, err := c.goClient.CreateToken(t.Context(), "shop", wire.Permissions{Write: []string{"shop:"}})
	check(t, err)
	open := clientTest{T: t, cluster: c}.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		r.SetBasicAuth("", c.Token())
		passOn(w, r, node)
	})
	for language, script := range map[string]string{
		"python": debianPython +
			` -m pip install -qq --no-index --no-deps --no-build-isolation --no-cache-dir --target . ./source
			test -f kvorum/py.typed; cp source/example.py .; rm -r source
			` + debianPython + ` example.py; ` + debianPython + ` -`,
		"js": `npm install --silent --offline --no-audit --install-links --cache cache --prefix . ./source
			test -f node_modules/kvorum/types.d.ts; cp source/example.js example.mjs; rm -r source
			node example.mjs; node --input-type=module`,
	} {
		_, err := c.goClient.DeletePrefix(t.Context(), "shop:", nil)
		check(t, err)
		readme, err := os.ReadFile("../client/" + language + "/README.md")
		check(t, err)
		program := strings.TrimPrefix(strings.Split(string(readme), "```")[1], language)
		cmd := c.command(t, token.Secret, "sh", "-ec", script)
		cmd.Stdin = strings.NewReader(strings.ReplaceAll(program, "http://127.0.0.1:8080", open))
		cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
		check(t, os.CopyFS(filepath.Join(cmd.Dir, "source"), os.DirFS("../client/"+language)))
		if got, err := cmd.Output(); err != nil || !strings.EqualFold(string(got), want) {
			t.Errorf("%s: %v; got\n%swant\n%s", language, err, got, want)
		}
	}
}
