package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func TestDeadlineIsGivenAndShown(t *testing.T) {
	const given, shown = "2100-01-31T19:00:00.2509+01:00", "2100-01-31T18:00:00.25Z"
	c := sharedCluster(t)
	for i, base := range c.basesOf(t, 1) {
		key := fmt.Sprintf("deadline/%d/a", i)
		path, line := keyPath(key), fmt.Sprintf(`{"op":"put","key":%q,"value":"1","expires_at":%q}`, key, given)
		for _, step := range []struct {
			method, path, body string
			status             int
			want               string
		}{
			{"POST", path + "/increment?expires_at=" + given, "", 200, shown},
			{"POST", path + "/increment?ttl=1h", "", 200, shown},
			{"POST", path + "/expiry?ttl=none", "", 200, ""},
			{"POST", path + "/expiry?expires_at=" + given, "", 200, shown},
			{"PUT", path, "1", 200, ""},
			{"PUT", path + "?expires_at=" + given, "1", 200, shown},
			{"PUT", path + "?expires_at=", "1", 400, shown},
			{"PUT", path + "?expires_at=4100000000", "1", 400, shown},
			{"PUT", path + "?ttl=1h&expires_at=" + given, "1", 400, shown},
			{"PUT", path, "1", 200, ""},
			{"POST", "/v1/batch", line, 200, shown},
			{"PUT", path, "1", 200, ""},
			{"POST", "/v1/txn", `{"then":[{"op":"get","key":"other shard: b"},` + line + `]}`, 200, shown},
		} {
			r := c.do(t, request{method: step.method, base: base, path: step.path, body: []byte(step.body)})
			if r.status != step.status {
				t.Fatalf("%+v: %d %s", step, r.status, r.body)
			}
			read := c.get(t, base, key)
			entries, _ := c.list(t, base, "prefix="+key)
			want, _ := wire.ParseDeadline(step.want)
			if read.header.Get(wire.HeaderExpiresAt) != step.want || (expiresIn(t, read) == 0) != want.IsZero() ||
				!entries[0].ExpiresAt.Equal(want) || entries[0].TTL != 0 {
				t.Errorf("%+v: %v, %+v", step, read.header, entries[0])
			}
		}
		wantStatus(t, c.do(t, request{
			method: "PUT",
			base:   base,
			path:   path + "?expires_at=2001-01-01T00:00:00Z",
		}), 200, wire.Applied)
		wantStatus(t, c.get(t, base, key), 404, wire.Applied)
	}
}

// The leader writes no entry at the deadline, as after its machine was suspended. So the key is
// still in the views of all replicas when the request comes.
func TestNoRequestSeesAKeyPastItsDeadline(t *testing.T) {
	memnet.Test(t, testNoRequestSeesAKeyPastItsDeadline)
}

func testNoRequestSeesAKeyPastItsDeadline(t *testing.T) {
	c, path, get := memoryCluster(t, 1, 3), keyPath("code"), []byte(`{"op":"get","key":"code"}`)
	leader := c.leader(t, 0)
	for _, base := range []string{c.base(leader), c.base(c.follower(t, 0))} {
		for _, test := range []struct {
			request
			status int
		}{
			{request{method: "GET", path: path}, 404},
			{request{method: "GET", path: "/v1/kv"}, 200},
			{request{method: "POST", path: "/v1/batch", body: get}, 200},
			{request{method: "POST", path: "/v1/batch?auto=true", body: get}, 200},
			{request{method: "POST", path: "/v1/txn", body: fmt.Appendf(nil, `{"then":[%s]}`, get)}, 200},
			{request{method: "PUT", path: path, header: map[string]string{"If-None-Match": "*"}}, 201},
			{request{method: "POST", path: path + "/increment"}, 200},
		} {
			time.Sleep(time.Second) // virtual time, for the next hold
			deadline := time.Now().Add(100 * time.Millisecond)
			put := c.do(t, request{
				method: "PUT",
				base:   base,
				path:   path + "?expires_at=" + wire.FormatDeadline(deadline),
				body:   []byte("secret"),
			})
			err := leader.Controller().HoldWrites(t.Context(), kv.Hold{ID: "test"})
			if err != nil || put.status >= 300 {
				t.Fatal(put.status, err)
			}
			time.AfterFunc(200*time.Millisecond, func() { leader.Controller().ReleaseWrites("test") })
			time.Sleep(time.Until(deadline))
			test.base = base
			if r := c.do(t, test.request); r.status != test.status || strings.Contains(string(r.body), "secret") {
				t.Errorf("%s %s%s: %d %s", test.method, base, test.path, r.status, r.body)
			}
		}
	}
}

// A leader that cannot write, as with a full disk, still answers listings of other keys.
func TestListingOfOtherKeysNeedsNoEntryAtADeadline(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 1, 1)
		leader := c.leader(t, 0)
		base, deadline := c.base(leader), time.Now().Add(100*time.Millisecond)
		wantStatus(t, c.do(t, request{
			method: "PUT",
			base:   base,
			path:   keyPath("code") + "?expires_at=" + wire.FormatDeadline(deadline),
		}), 201, wire.Applied)
		if err := leader.Controller().HoldWrites(t.Context(), kv.Hold{ID: "test"}); err != nil {
			t.Fatal(err)
		}
		defer leader.Controller().ReleaseWrites("test")
		before := leader.Controller().View().Index()
		time.Sleep(time.Until(deadline))
		c.list(t, base, "prefix=settings:")
		if leader.Controller().View().Index() != before {
			t.Error("the listing has waited for a log entry")
		}
	})
}
