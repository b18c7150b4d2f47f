package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

// Metric returns the value of a service's metric that has the same value in all its series. Only
// the ports of HAProxy are published, so it runs wget in the HAProxy container.
func (c *Compose) Metric(ctx context.Context, service, name string) (float64, error) {
	haproxy, err := c.Container(ctx, "haproxy")
	if err != nil {
		return 0, err
	}
	// Do not pass a timeout with -T, because the static busybox crashes with that flag.
	text, err := c.Docker(ctx, "exec", haproxy, "wget", "-q", "-O", "-", "http://"+service+":8080/metrics")
	if err != nil {
		return 0, err
	}
	return metricIn(text, name)
}

// metricIn returns the value of a metric in Prometheus's text format. All series of the metric must
// have the same value.
func metricIn(text, name string) (float64, error) {
	var values []string
	for line := range strings.Lines(text) {
		series, value, found := strings.Cut(strings.TrimSpace(line), " ")
		if found && (series == name || strings.HasPrefix(series, name+"{")) {
			values = append(values, value)
		}
	}
	if values = slices.Compact(values); len(values) != 1 {
		return 0, fmt.Errorf("%s has the values %v", name, values)
	}
	return strconv.ParseFloat(values[0], 64)
}

// Asked looks up a write in HAProxy's log by its request id, and returns the node to which HAProxy
// sent it. It returns an error if HAProxy did not use a backend for writes, which means that
// HAProxy had not learned the nodes from the router.
func (c *Compose) Asked(ctx context.Context, request string) (node string, err error) {
	writes, err := c.Writes(ctx, request)
	if err != nil {
		return "", err
	}
	return writes[0].Asked, nil
}

// Writes is like Asked for several recent requests, and returns their lines of the log.
func (c *Compose) Writes(ctx context.Context, requests ...string) ([]Access, error) {
	haproxy, err := c.Container(ctx, "haproxy")
	if err != nil {
		return nil, err
	}
	// Use --tail, because with --since the engine reads the whole log, which is large under load.
	log, err := c.Docker(ctx, "logs", "--tail", "2000", haproxy)
	if err != nil {
		return nil, err
	}
	services, err := c.servicesByHost(ctx)
	if err != nil {
		return nil, err
	}
	return writesIn(log, services, requests)
}

// writesIn returns the lines of the requests in HAProxy's log, in the order of the requests.
func writesIn(log string, servicesByHost map[string]string, requests []string) (writes []Access, err error) {
	logged := map[string]Access{}
	for line := range strings.Lines(log) {
		a, found, err := accessIn(line)
		if err != nil {
			return nil, err
		}
		if found {
			logged[a.Request] = a
		}
	}
	for _, request := range requests {
		a, found := logged[request]
		if !found {
			return nil, fmt.Errorf("HAProxy's log has no request %s", request)
		}
		if a.Backend != "writes" && a.Backend != "repeatable" {
			return nil, fmt.Errorf("HAProxy sent the write to the backend %s", a.Backend)
		}
		host, _, err := net.SplitHostPort(a.Address)
		if a.Asked = servicesByHost[host]; a.Asked == "" {
			return nil, errors.Join(err, fmt.Errorf("no container has the address %s", a.Address))
		}
		writes = append(writes, a)
	}
	return writes, nil
}

// servicesByHost returns the services that run, by the addresses of their containers.
func (c *Compose) servicesByHost(ctx context.Context) (map[string]string, error) {
	ids, err := c.Docker(ctx, "ps", "-q", "--filter", "label=com.docker.compose.project="+c.Project)
	if err != nil {
		return nil, err
	}
	const format = `{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}} {{index .Config.Labels ` +
		`"com.docker.compose.service"}}`
	all, err := c.Docker(ctx, append([]string{"inspect", "-f", format}, strings.Fields(ids)...)...)
	if err != nil {
		return nil, err
	}
	services := map[string]string{}
	for line := range strings.Lines(all) {
		host, service, _ := strings.Cut(strings.TrimSpace(line), " ")
		services[host] = service
	}
	return services, nil
}

// States returns the state of each container of the project as "service state", sorted, such as
// "router running".
func (c *Compose) States(ctx context.Context) ([]string, error) {
	out, err := c.Docker(ctx, "ps", "-a", "--filter", "label=com.docker.compose.project="+c.Project, "--format",
		`{{.Label "com.docker.compose.service"}} {{.State}}`)
	states := strings.Split(strings.TrimSpace(out), "\n")
	slices.Sort(states)
	return states, err
}

// pidOnPage matches the process id on HAProxy's statistics page.
var pidOnPage = regexp.MustCompile(`pid = *</b> *(\d+)`)

// Worker returns the process id, within its container, of the HAProxy worker that accepts new
// connections.
func (c *Compose) Worker(ctx context.Context) (string, error) {
	page, err := c.statistics(ctx, "/stats")
	if err != nil {
		return "", err
	}
	found := pidOnPage.FindSubmatch(page)
	if found == nil {
		return "", errors.New("HAProxy's statistics page names no process")
	}
	return string(found[1]), nil
}

// statistics reads a page from HAProxy's port for operations.
func (c *Compose) statistics(ctx context.Context, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.Ops+path, nil)
	if err != nil {
		return nil, err
	}
	request.Close = true // each call has its own client, so the connection would stay open unused
	response, err := newHTTPClient().Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

// Usage is the CPU time that a container has used and waited for since its start, and the time of
// the measurement.
type Usage struct {
	Used      time.Duration
	Read      time.Time
	Throttled int64         // periods in which it used up its quota
	Waited    time.Duration // time spent waiting for the next period, summed over all threads
}

// CPU returns the CPU usage of the services' containers from their cgroups. It does not include the
// CPU time of the engine itself.
func (c *Compose) CPU(ctx context.Context, services ...string) (map[string]Usage, error) {
	socket := strings.TrimPrefix(os.Getenv("DOCKER_HOST"), "unix://")
	if socket == "" {
		socket = "/var/run/docker.sock"
	}
	engine := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return network.Dial(ctx, "unix:"+socket)
		},
		DisableKeepAlives: true,
	}}
	usage := map[string]Usage{}
	for _, service := range services {
		id, err := c.Container(ctx, service)
		if err != nil {
			return nil, err
		}
		if usage[service], err = cpuOf(ctx, engine, id); err != nil {
			return nil, fmt.Errorf("statistics of %s: %w", service, err)
		}
	}
	return usage, nil
}

func cpuOf(ctx context.Context, engine *http.Client, id string) (Usage, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		"http://engine/containers/"+id+"/stats?stream=false&one-shot=true", nil)
	if err != nil {
		return Usage{}, err
	}
	response, err := engine.Do(request)
	if err != nil {
		return Usage{}, err
	}
	defer response.Body.Close()
	var stats struct {
		Read time.Time
		CPU  struct {
			Usage struct {
				Total uint64 `json:"total_usage"` // ns
			} `json:"cpu_usage"`
			Throttling struct {
				Periods int64  `json:"throttled_periods"`
				Time    uint64 `json:"throttled_time"` // ns
			} `json:"throttling_data"`
		} `json:"cpu_stats"`
	}
	if err := json.NewDecoder(response.Body).Decode(&stats); err != nil {
		return Usage{}, err
	}
	if stats.CPU.Usage.Total == 0 {
		return Usage{}, fmt.Errorf("the engine answers %s without a figure", response.Status)
	}
	throttling := stats.CPU.Throttling
	return Usage{
		time.Duration(stats.CPU.Usage.Total), stats.Read, throttling.Periods, time.Duration(throttling.Time),
	}, nil
}
