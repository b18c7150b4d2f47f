package node

import (
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// TestWrongAddressesAreExplained: the error says what is wrong with the address, and asks whether
// the port is in use only if it is.
func TestWrongAddressesAreExplained(t *testing.T) {
	l, err := network.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for name, test := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"no port":     {func(c *Config) { c.Listen = "foo" }, `--listen: "foo" is not host:port`},
		"only a port": {func(c *Config) { c.Listen = "8080" }, `--listen: "8080" is not host:port`},
		"no number":   {func(c *Config) { c.Listen = "127.0.0.1:80x" }, `--listen: "127.0.0.1:80x" is not host:port`},
		"no such port": {
			func(c *Config) { c.PeerListen = "127.0.0.1:65536" }, `--peer-listen: "127.0.0.1:65536" is not host:port`,
		},
		"seed":       {func(c *Config) { c.Join = []string{"a:1", "b"} }, `--join: "b" is not host:port`},
		"advertised": {func(c *Config) { c.AdvertiseAPI = "me" }, `--advertise-api: "me" is not host:port`},
		// a metric's label can't have it: it was a panic
		"no text":   {func(c *Config) { c.Node = "a\xe9" }, `--name: "a\xe9" is not a valid name`},
		"two lines": {func(c *Config) { c.Cluster = "a\nb" }, `--cluster: "a\nb" is not a valid name`},
		"in use": {
			func(c *Config) { c.Listen = l.Addr().String() },
			"another program uses the port: stop it, or give another address with --listen",
		},
		"somebody else": {
			func(c *Config) { c.PeerListen = "192.0.2.1:7080" },
			"this machine does not have the address: give another address with --peer-listen",
		},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := Config{
				Cluster:    "c",
				Node:       "n1",
				ShardCount: 1,
				Listen:     "127.0.0.1:0",
				PeerListen: "127.0.0.1:0",
				DataDir:    memdir.New(t),
			}
			test.change(&cfg)
			_, err := Open(t.Context(), cfg)
			if err == nil || !strings.Contains(err.Error(), test.want) ||
				(name != "in use" && strings.Contains(err.Error(), "another program")) {
				t.Errorf("%v, want %q", err, test.want)
			}
		})
	}
	for _, router := range []RouterConfig{
		{Listen: "foo", Seeds: []string{"a:1"}},
		{Listen: "127.0.0.1:0", Seeds: []string{"foo"}},
	} {
		_, err := OpenRouter(t.Context(), router)
		if err == nil || !strings.Contains(err.Error(), `"foo" is not host:port`) {
			t.Errorf("%+v: %v", router, err)
		}
	}
	if _, err := OpenDev(t.Context(), DevConfig{
		Listen:  "foo",
		Shards:  1,
		Nodes:   1,
		DataDir: memdir.New(t),
	}); err == nil || !strings.Contains(err.Error(), `"foo" is not host:port`) {
		t.Error(err)
	}
}

func TestLoopbackNames(t *testing.T) {
	table := "127.0.0.1\tlocalhost kv.test # a.comment\n127.0.1.1 box.lan.example box\n::1 six.example\n\n" +
		"#127.0.0.1 not.this\n10.0.0.5 far.example\n0.0.0.0 blocked.example\nnonsense x.example\n127.0.0.1"
	want := []string{"localhost", "kv.test", "box.lan.example", "box", "six.example"}
	if got := loopbackNames(table); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
