//go:build integration

package jepsenlite

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

const (
	smallMemory  = "256m"
	smallWriters = 24
	smallValues  = 480 // of 1 MB: far more than fits
)

// smallContainerIsNotKilled checks that a node with default settings in a container of 256 MiB
// refuses writes for which it has no memory. Otherwise the kernel would kill it.
func smallContainerIsNotKilled(ctx context.Context, t *testing.T, d *deployment) {
	name, endpoint := d.startSingleNode(ctx, t, "small", "--memory", smallMemory, "--memory-swap", smallMemory)
	url := endpoint + "/v1/kv/"
	serves := func(ctx context.Context) error {
		status, err := putOnce(ctx, url+"small", []byte("v"))
		if err == nil && status != http.StatusOK && status != http.StatusCreated {
			err = fmt.Errorf("a small value gets %d", status)
		}
		return err
	}
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	check(t, cluster.WaitFor(limited, "the node in a small container", serves))

	value := bytes.Repeat([]byte("kvorum "), 1_000_000/7)
	var next, stored, refused, lost atomic.Int64
	var writers sync.WaitGroup
	start := time.Now()
	for range smallWriters {
		writers.Go(func() {
			for i := next.Add(1); i <= smallValues; i = next.Add(1) {
				switch status, err := putOnce(limited, fmt.Sprintf("%s%d", url, i), value); {
				case err != nil:
					lost.Add(1)
				case status < 300:
					stored.Add(1)
				default:
					refused.Add(1)
				}
			}
		})
	}
	writers.Wait()
	state, err := d.Docker(ctx, "inspect", "-f", "{{json .State}}", name)
	check(t, err)
	var now struct{ Running, OOMKilled bool }
	check(t, json.Unmarshal([]byte(state), &now))
	t.Logf("%s of memory, %d values of 1 MB within %s: %d stored, %d refused, %d without a reply", smallMemory,
		smallValues, time.Since(start).Round(100*time.Millisecond), stored.Load(), refused.Load(), lost.Load())
	if !now.Running || now.OOMKilled || stored.Load() == 0 {
		t.Errorf("the node did not live: %s", state)
	}
	read, err := get(ctx, url+"small")
	if err != nil || string(read) != "v" {
		t.Errorf("afterwards a read gives %q, %v", read, err)
	}
}

// startSingleNode starts a container with a cluster of one node, until the test ends. flags are
// those of docker run. It does not wait for the node.
func (d *deployment) startSingleNode(
	ctx context.Context, t *testing.T, suffix string, flags ...string,
) (name, endpoint string) {
	name = d.Project + "-" + suffix
	_, err := d.Docker(ctx, slices.Concat([]string{"run", "-d", "--name", name, "-p", "127.0.0.1::8080"}, flags,
		[]string{d.Image(), "serve", "--insecure", "--listen=0.0.0.0:8080", "--data=/data"})...)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if t.Failed() {
			logs, _ := d.Docker(ctx, "logs", "--tail=40", name)
			t.Log(logs)
		}
		if _, err := d.Docker(ctx, "rm", "-f", "-v", name); err != nil {
			t.Error(err)
		}
	})
	check(t, err)
	address, err := d.Docker(ctx, "port", name, "8080/tcp")
	check(t, err)
	return name, "http://" + strings.TrimSpace(address)
}

// putOnce stores a value without retries, and accepts any reply.
func putOnce(ctx context.Context, url string, value []byte) (status int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, bytes.NewReader(value))
	if err != nil {
		return 0, err
	}
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, reply.Body)
	return reply.StatusCode, errors.Join(err, reply.Body.Close())
}
