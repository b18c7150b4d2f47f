//go:build integration

package jepsenlite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

func TestAlertRulesFireOnlyWhenTheyShould(t *testing.T) {
	command := exec.CommandContext(t.Context(), "promtool", "test", "rules", "../deploy/observe/alerts_test.yml")
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("promtool (Debian package prometheus): %v\n%s", err, out)
	}
}

// Prometheus scrapes a node whose memory quota refuses every put.
func TestPrometheusSeesThatWritesFail(t *testing.T) {
	node := startCluster(t, 1, 1, "--memory-quota=1MiB").Nodes[0]
	prometheus := startPrometheus(t, node.API)
	check(t, cluster.WaitFor(within(t, time.Minute), "the alert RequestsFail", func(ctx context.Context) error {
		reply, err := node.Put(ctx, "k", strings.Repeat("x", 1<<20))
		if err != nil || reply.Status != http.StatusInsufficientStorage {
			return errors.Join(err, fmt.Errorf("the put got %v", reply))
		}
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+prometheus+"/api/v1/alerts", nil)
		check(t, err)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		alerts, err := io.ReadAll(response.Body)
		if !strings.Contains(string(alerts), `{"alertname":"RequestsFail","kind":"write","shard":"0"}`) {
			return errors.Join(err, fmt.Errorf("the alerts are %s", alerts))
		}
		return nil
	}))
}

// startPrometheus runs Prometheus with the rules of deploy/observe, and returns its address.
func startPrometheus(t *testing.T, target string) (address string) {
	var block process.PortBlock
	ports, err := block.Take(1)
	check(t, err)
	rules, err := filepath.Abs("../deploy/observe/alerts.yml")
	check(t, err)
	address, directory := process.Loopback(ports[0]), t.TempDir()
	config := fmt.Sprintf(`{global: {scrape_interval: 1s, evaluation_interval: 1s}, rule_files: [%q],
  scrape_configs: [{job_name: kvorum, static_configs: [{targets: [%q]}]}]}`, rules, target)
	check(t, os.WriteFile(filepath.Join(directory, "prometheus.yml"), []byte(config), 0o600))
	prometheus := process.Process{
		Name: "prometheus",
		Command: []string{
			"prometheus", "--config.file=" + filepath.Join(directory, "prometheus.yml"),
			"--storage.tsdb.path=" + filepath.Join(directory, "data"), "--web.listen-address=" + address,
		},
		LogFile: filepath.Join(directory, "prometheus.log"),
	}
	check(t, prometheus.Start())
	t.Cleanup(func() { check(t, errors.Join(prometheus.Close(), block.Close())) })
	return address
}
