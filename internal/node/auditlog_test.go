package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/node/nodelog"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestAuditLogLeavesOutNoChange uses the log of the program, which sums up messages that repeat.
// Only calls of those who may not administer are summed up, so that they cannot fill the disk.
func TestAuditLogLeavesOutNoChange(t *testing.T) {
	const calls = 20
	var out testcluster.Buffer
	log := nodelog.New(&out, nil)
	config := node.Config{Security: withSecrets(access.NewSecret()), Logger: log.Logger()}
	c := newCluster(t, testcluster.Options{Nodes: 1, Config: config})
	narrow, err := c.client.CreateToken(t.Context(), "narrow", wire.Permissions{Read: []string{"app:"}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range calls {
		c.call("POST", "/v1/tokens", "{}", narrow.Secret)
		c.call("POST", "/console/api/sign-in", "", narrow.Secret)
		_, err := c.client.CreateToken(t.Context(), fmt.Sprint("admin-", i), wire.Permissions{Admin: true})
		if err != nil {
			t.Fatal(err)
		}
	}
	log.Close(time.Minute)
	text := out.String()
	changes, others := strings.Count(text, "what=admin-"), strings.Count(text, "by=narrow")
	if changes < calls || others == 0 || others >= calls {
		t.Errorf("the log has %d of %d changes, and %d of %d other calls:\n%s", changes, calls, others, 2*calls, text)
	}
}
