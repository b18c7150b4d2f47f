package shortage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
)

// operator looks at a cluster as its monitoring and its load balancer do.
type operator struct {
	Cluster
	transport *http.Transport
	report    func(Observation)
	asked     int // number of requests for the status so far
}

var errRefused = errors.New("refused")

// get returns the body of a reply with the status 200. For another status it returns errRefused.
func (o *operator) get(ctx context.Context, target string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	reply, err := o.send(ctx, o.transport, http.MethodGet, target, nil)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode != http.StatusOK {
		err = fmt.Errorf("%w with status %d: %.200s", errRefused, reply.StatusCode, body)
	}
	return body, err
}

// askForStatus makes the call Status, each time at the next node.
func (o *operator) askForStatus(ctx context.Context) {
	o.asked++
	endpoint := o.Endpoints[o.asked%len(o.Endpoints)]
	record(o.report, Observation{Call: Status, Node: nodeOf(endpoint)}, func() error {
		body, err := o.get(ctx, endpoint+"/v1/cluster/findings")
		if err != nil {
			return err
		}
		var reply struct {
			Findings []struct{ Severity, Text string }
		}
		if err := json.Unmarshal(body, &reply); err != nil {
			return err
		}
		for _, finding := range reply.Findings {
			if finding.Severity == "failure" {
				return errors.New(finding.Text)
			}
		}
		return nil
	})
}

// askNode makes the calls Readiness and Scrape. It reports nothing about a call without a reply,
// because a node may close an idle connection at any time.
func (o *operator) askNode(ctx context.Context, endpoint string) {
	if _, err := o.get(ctx, endpoint+"/v1/health/ready"); err == nil {
		o.report(Observation{Call: Readiness, Node: nodeOf(endpoint)})
	} else if errors.Is(err, errRefused) {
		o.report(Observation{Call: Readiness, Node: nodeOf(endpoint), Error: err.Error()})
	}
	if body, err := o.get(ctx, endpoint+"/metrics"); err == nil {
		o.report(Observation{Call: Scrape, Node: nodeOf(endpoint), Samples: samplesOfResources(string(body))})
	}
}

// The metrics that Scrape reports.
const (
	MemoryBytes      = "kvorum_memory_bytes"
	RequestBytes     = "kvorum_request_bytes"
	RequestLimit     = "kvorum_request_bytes_limit"
	Connections      = "kvorum_client_connections"
	ConnectionsLimit = "kvorum_client_connections_limit"
)

// ScrapedMetrics lists the metrics that Scrape reports.
func ScrapedMetrics() []string {
	return []string{MemoryBytes, RequestBytes, RequestLimit, Connections, ConnectionsLimit}
}

// samplesOfResources reads the ScrapedMetrics from a page in the text format of Prometheus.
func samplesOfResources(page string) (samples []Sample) {
	wanted := ScrapedMetrics()
	for line := range strings.Lines(page) {
		series, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		if !slices.Contains(wanted, name) {
			continue
		}
		if value, err := strconv.ParseFloat(number, 64); err == nil {
			samples = append(samples, Sample{name, labels, value})
		}
	}
	return samples
}

// AwaitPermissionToStop returns nil as soon as the cluster says that the node may be stopped, as
// 'kvorum cluster upgrade-check' does.
func (c Cluster) AwaitPermissionToStop(ctx context.Context, node string) error {
	administrator := c.connect(callTimeout)
	defer administrator.Close()
	mayStop := func(n wire.PlacementNode) bool { return n.Name == node && n.MayNotStop == "" }
	for {
		if plan, err := administrator.Plan(ctx); err == nil && slices.ContainsFunc(plan.Nodes, mayStop) {
			return nil
		}
		if !await.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
}
