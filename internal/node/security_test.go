package node

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// listenerAt is a listener that says where it listens.
type listenerAt struct {
	net.Listener
	address string
}

func (l listenerAt) Addr() net.Addr {
	address, err := net.ResolveTCPAddr("tcp", l.address)
	if err != nil {
		panic(err)
	}
	return address
}

func TestUnprotectedAddressesAreRefused(t *testing.T) {
	secrets := []access.Secret{access.NewSecret()}
	for _, test := range []struct {
		api, peers string
		security   Security
		allowed    bool
	}{
		{"127.0.0.1:1", "127.0.0.1:2", Security{}, true},
		{"[::1]:1", "127.9.9.9:2", Security{}, true},
		{"0.0.0.0:1", "127.0.0.1:2", Security{}, false},
		{"127.0.0.1:1", "[::]:2", Security{}, false},
		{"127.0.0.1:1", "10.0.0.1:2", Security{Secrets: secrets}, true},
		{"127.0.0.1:1", "10.0.0.1:2", Security{PeerCertificate: "c"}, true},
		{"10.0.0.1:1", "10.0.0.1:2", Security{PeerCertificate: "c", Certificate: "c"}, false},
		{"10.0.0.1:1", "10.0.0.1:2", Security{Secrets: secrets}, true},
		{"10.0.0.1:1", "10.0.0.1:2", Security{Secrets: secrets, PlainHTTP: true}, true},
		{"10.0.0.1:1", "10.0.0.1:2", Security{Secrets: secrets, Certificate: "c"}, true},
		{"10.0.0.1:1", "10.0.0.1:2", Security{PlainHTTP: true}, false},
		{"10.0.0.1:1", "10.0.0.1:2", Security{Insecure: true}, true},
	} {
		err := test.security.check(listenerAt{address: test.api}, listenerAt{address: test.peers})
		if (err == nil) != test.allowed {
			t.Errorf("API %s, peers %s, %+v: got %v, want allowed %v",
				test.api, test.peers, test.security, err, test.allowed)
		}
	}
}

func TestUnprotectedStartIsRefused(t *testing.T) {
	const loopback, all = "127.0.0.1:0", "0.0.0.0:0"
	type server interface{ Close(context.Context) error }
	node := func(api, peers string) (server, error) {
		return Open(t.Context(), Config{
			Cluster: "c", Node: "n1", ShardCount: 1, DataDir: memdir.New(t),
			Listen: api, PeerListen: peers, AdvertiseAPI: "192.0.2.1:8080", AdvertisePeer: "192.0.2.1:7080",
		})
	}
	for name, test := range map[string]struct {
		flag  string
		start func() (server, error)
	}{
		"API of a node": {"--listen", func() (server, error) { return node(all, loopback) }},
		"peer port":     {"--peer-listen", func() (server, error) { return node(loopback, all) }},
		"router": {"--listen", func() (server, error) {
			return OpenRouter(t.Context(), RouterConfig{Cluster: "c", Seeds: []string{"127.0.0.1:1"}, Listen: all})
		}},
	} {
		started, err := test.start()
		if err == nil {
			t.Errorf("%s: it starts, and ends with %v", name, started.Close(t.Context()))
		} else if !strings.HasPrefix(err.Error(), test.flag) || !strings.Contains(err.Error(), secretAdvice) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
