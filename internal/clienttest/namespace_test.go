package clienttest

import (
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/election"
	"github.com/kvorum/kvorum/client/lease"
	"github.com/kvorum/kvorum/client/queue"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func TestKeysStayUnderThePrefix(t *testing.T) {
	ctx := t.Context()
	c := testcluster.Connect(t, client.Config{Endpoints: []string{testcluster.Start(t)}})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	leader, err := election.Campaign(ctx, c, "app:main", "me", time.Hour)
	must(err)
	_, err = lease.Grant(ctx, c, "app:", time.Hour)
	must(err)
	q, err := queue.New(c, "app:mail", queue.Options{})
	must(err)
	_, err = q.Add(ctx, nil)
	must(err)
	var keys string
	for item, err := range c.List(ctx, client.ListOptions{}) {
		must(err)
		keys += " " + item.Key
	}
	for _, want := range []string{" app:election:main", " app:lease:", " app:queue:mail:job:"} {
		if !strings.Contains(keys, want) {
			t.Errorf("%s is not among%s", want, keys)
		}
	}
	for value, err := range election.Observe(ctx, c, "app:main") {
		if value != "me" {
			t.Errorf("the leader is %q: %v", value, err)
		}
		break
	}
	must(leader.Resign(ctx))
}
