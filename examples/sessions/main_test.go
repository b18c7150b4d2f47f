package main

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func TestSessionEndsAfterLastUse(t *testing.T) { memnet.Test(t, testSessionEndsAfterLastUse) }

func testSessionEndsAfterLastUse(t *testing.T) {
	c := testcluster.Connect(t, testcluster.StartInMemory(t))
	call := func(args ...string) (string, error) {
		var out bytes.Buffer
		err := run(t.Context(), c, args, &out)
		return strings.TrimSpace(out.String()), err
	}
	id, err := call("login", "Ada")
	if err != nil {
		t.Fatal(err)
	}
	if user, err := call("use", id); err != nil || user != "Ada" {
		t.Errorf("%q uses the session: %v", user, err)
	}
	if _, err := call("logout", id); err != nil {
		t.Error(err)
	}
	if _, err := call("use", id); !errors.Is(err, errNoSession) {
		t.Errorf("after the logout: %v", err)
	}

	short := sessions{c, time.Second}
	if id, err = short.login(t.Context(), "Eve"); err != nil {
		t.Fatal(err)
	}
	if user, err := (sessions{c, time.Hour}).use(t.Context(), id); err != nil || user != "Eve" {
		t.Fatalf("%q uses the session: %v", user, err)
	}
	if item, err := c.Get(t.Context(), "session:"+id); err != nil || item.ExpiresIn < 59*time.Minute {
		t.Errorf("after its use it lives for %s: %v", item.ExpiresIn, err)
	}
	if _, err := short.use(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	for event, err := range c.Watch(t.Context(), client.WatchOptions{Key: "session:" + id}) {
		if err != nil {
			t.Fatal(err)
		}
		if event.Kind == wire.EventExpired {
			break
		}
	}
	if _, err := short.use(t.Context(), id); !errors.Is(err, errNoSession) {
		t.Errorf("after its end: %v", err)
	}
}
