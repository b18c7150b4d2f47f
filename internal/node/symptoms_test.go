package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
	"github.com/kvorum/kvorum/replica/controller"
)

func TestRequestsGoAroundABrokenLink(t *testing.T) {
	for name, security := range map[string]node.Security{"plain": {}, "TLS": withSecrets(access.NewSecret())} {
		memnet.Run(t, name, func(t *testing.T) {
			c := newCluster(t, inMemory(3, node.Config{Security: security, Tuning: controller.DefaultTuning()}))
			header := http.Header{}
			if name == "TLS" {
				header.Set("Authorization", "Bearer "+c.token())
			}
			_, err := c.client.TransferLeader(t.Context(), 0, "n1")
			c.must(err)
			first, third := c.Nodes[0], c.Nodes[2]
			var warming sync.WaitGroup
			large := strings.Repeat("x", 1<<18)
			for range 50 { // leaves many idle connections, which the broken link does not end
				warming.Go(func() { c.sendTo(third.APIAddress(), "PUT", "/v1/kv/b", large, header) })
			}
			warming.Wait()
			c.Links.Break(first.Host, third.Host)
			c.sendTo(third.APIAddress(), "PUT", "/v1/kv/b", "may fail", header)
			time.Sleep(3 * time.Second)
			for range 5 {
				for _, n := range c.Nodes {
					for _, request := range [][2]string{{"PUT", "a"}, {"PUT", "b"}, {"GET", "a"}, {"GET", "b"}} {
						reply := c.sendTo(n.APIAddress(), request[0], "/v1/kv/"+request[1], "", header)
						if strings.Contains(reply, "problem") {
							t.Fatalf("%v at %s got %s", request, n.Name(), reply)
						}
					}
				}
			}
			third.Await("reported the link", func() bool { return c.finding("link/n3/n1") != "" })
			status, err := c.client.ClusterStatus(t.Context())
			c.must(err)
			if text := diagnosis.Survival(status); strings.Contains(text, "survives") {
				t.Errorf("with a broken link, the status says %q", text)
			}
			c.Links.Break("", "")
			first.Await("seen the repair", func() bool { return c.finding("link/n3/n1") == "" })
		})
	}
}

func TestStatusAndLogSayThatWritesFail(t *testing.T) {
	for name, test := range map[string]struct {
		path, body, id string
	}{
		"put":         {"/v1/kv/b", "", "failing/write/0"},
		"batch":       {"/v1/batch", `{"op":"put","key":"b","value":"%s"}`, "failing/write/0"},
		"transaction": {"/v1/txn", `{"then":[{"op":"put","key":"b","value":"%s"}]}`, "failing/transaction"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			var log testcluster.Buffer
			logger := slog.New(slog.NewTextHandler(&log, nil))
			options := inMemory(1, node.Config{Logger: logger})
			options.Change = func(_ int, config *node.Config) { config.MemoryQuota = 1 << 20 }
			c := newCluster(t, options)
			address, value := c.Nodes[0].APIAddress(), strings.Repeat("x", 600_000)
			c.sendTo(address, "PUT", "/v1/kv/filler", value, http.Header{})
			method, body := "PUT", value
			if test.body != "" {
				method, body = "POST", fmt.Sprintf(test.body, value)
			}
			for second := range 12 {
				c.sendTo(address, method, test.path, body, http.Header{})
				for range 30 { // these succeed, and must not hide the failures
					c.sendTo(address, "GET", "/v1/kv/b", "", http.Header{})
					c.sendTo(address, "DELETE", "/v1/kv/b", "", http.Header{})
					c.sendTo(address, "PUT", "/v1/kv/a", "", http.Header{})
				}
				if text := c.finding(test.id); second < 4 && text != "" {
					t.Fatalf("after %d s the status already says %q", second, text)
				}
				time.Sleep(time.Second)
			}
			text := c.finding(test.id)
			if !strings.Contains(text, "memory-quota") || !strings.Contains(log.String(), test.id) {
				t.Errorf("the status says %q, and the log says:\n%s", text, &log)
			}
			time.Sleep(10 * time.Second)
			if text := c.finding(test.id); text != "" {
				t.Errorf("10 s after the last failure the status says %q", text)
			}
		})
	}
}

func TestStatusSaysThatTheLastBackupHasFailed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(1, node.Config{}))
		address := c.Nodes[0].APIAddress()
		for i := range 20 {
			c.sendTo(address, "PUT", fmt.Sprint("/v1/kv/", i), strings.Repeat("x", 1<<20), http.Header{})
		}
		conn, err := c.Dial(context.Background(), address)
		c.must(err)
		_, err = io.WriteString(conn, "GET /v1/backup HTTP/1.1\r\nHost: localhost\r\n\r\n")
		c.must(err)
		_, err = conn.Read(make([]byte, 100))
		c.must(errors.Join(err, conn.Close()))
		c.Nodes[0].Await("noticed the failure", func() bool { return c.finding("backup-failed") != "" })
		if strings.Contains(c.sendTo(address, "GET", "/metrics", "", http.Header{}), `code="ok",operation="backup"`) {
			t.Error("the backup was counted as a success")
		}
		time.Sleep(time.Second)
		c.sendTo(address, "GET", "/v1/backup", "", http.Header{})
		if text := c.finding("backup-failed"); text != "" {
			t.Errorf("after a good backup the status says %q", text)
		}
	})
}

func TestAllNodesLearnOfAGoodBackup(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(3, node.Config{}))
		c.sendTo(c.Nodes[0].APIAddress(), "GET", "/v1/backup", "", http.Header{})
		time.Sleep(70 * time.Second)
		for _, n := range c.Nodes {
			metrics := c.sendTo(n.APIAddress(), "GET", "/metrics", "", http.Header{})
			if !regexp.MustCompile(`kvorum_backup_timestamp_seconds\{.*result="ok".*\} [1-9]`).MatchString(metrics) {
				t.Errorf("%s knows of no backup", n.Name())
			}
		}
	})
}
