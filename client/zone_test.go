//go:build go1.25

package client

import (
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

func TestReadsGoToTheOwnZoneFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, func(c *Config) { c.DirectRouting, c.Zone = true, "near" }, "http://front:1")
		at := func(name string) wire.Member { return wire.Member{ID: name, APIAddress: name + ":1"} }
		c.routes.table.current.Store(&wire.Table{
			SlotFunction: "last-byte",
			Slots:        make([]wire.Shard, 256),
			Shards:       map[wire.Shard][]wire.Member{0: {at("n1"), at("n2")}},
			ReadReplicas: map[wire.Shard][]wire.Member{0: {at("r1"), at("r2")}},
			Nodes: []wire.Node{
				{Name: "n1", Zone: "far"},
				{Name: "n2", Zone: "near"},
				{Name: "r1", Zone: "near"},
				{Name: "r2", Zone: "far"},
			},
		})
		expect := func(write bool, want string) {
			t.Helper()
			var got []string
			for _, u := range c.routes.candidates(t.Context(), &request{key: "k", receipted: true, write: write}) {
				got = append(got, u.Hostname())
			}
			if strings.Join(got, " ") != want {
				t.Errorf("got %v, want %s", got, want)
			}
		}
		expect(true, "n1 n2 front")
		expect(false, "r1 n2 n1 front")
		expect(false, "n2 r1 n1 front")
		c.routes.avoid(&url.URL{Host: "r1:1"})
		expect(false, "n2 n1 front")
		time.Sleep(zoneAvoidance + time.Second)
		expect(false, "r1 n2 n1 front")
	})
	if _, err := New(Config{Endpoints: []string{"http://front:1"}, Zone: "near"}); err == nil {
		t.Error("a zone without DirectRouting was accepted")
	}
}
