package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"golang.org/x/term"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/network"
)

type healthCmd struct {
	URL      string        `arg:"" optional:"" help:"A URL or host:port. Without a path, readiness is checked (default: the first --endpoint)."`
	Timeout  time.Duration `default:"3s" help:"How long to wait for the answer (default ${default})."`
	Endpoint []string      `default:"http://127.0.0.1:8080" placeholder:"URL" group:"connection" help:"The server to ask if URL is not given (default ${default})."`
}

// Run sends one health request.
func (c *healthCmd) Run(p *program) error {
	ctx, cancel := context.WithTimeout(p.ctx, c.Timeout)
	defer cancel()
	if c.URL == "" {
		c.URL = connection{Endpoint: c.Endpoint}.urls()[0]
	}
	at, err := healthURL(withoutUser(c.URL))
	if err != nil {
		return cli.UsageError{Err: err}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return network.Dial(ctx, address)
		},
		DisableKeepAlives: true,
		// Skip certificate verification. The check sends no secret, and it often reaches a node by
		// an address that is not in the node's certificate.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("no answer from %s: %w", at, err)
	}
	defer response.Body.Close()
	// The status decides the result. The body is only printed.
	body, _ := io.ReadAll(io.LimitReader(response.Body, 4096))
	text := strings.TrimSpace(string(body))
	var problem wire.Problem
	if json.Unmarshal(body, &problem) == nil && problem.Detail != "" {
		text = problem.Detail
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %s: %s", at, response.Status, text)
	}
	_, err = fmt.Fprintln(p.stdout, response.Status)
	return err
}

// healthURL completes an address that may be only host:port. The scheme defaults to HTTP and the
// path to the readiness check.
func healthURL(given string) (string, error) {
	text := given
	if !strings.Contains(text, "://") {
		address, _, _ := strings.Cut(text, "/")
		if _, port, err := net.SplitHostPort(address); err != nil || port == "" {
			return "", fmt.Errorf("%q: want host:port or http://host:port/path", given)
		}
		text = "http://" + text
	}
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return "", err
	case u.Host == "" || (u.Scheme != "http" && u.Scheme != "https"):
		return "", fmt.Errorf("%q: want host:port or http://host:port/path", given)
	case u.Path == "" || u.Path == "/":
		u.Path = "/v1/health/ready"
	}
	return u.String(), nil
}

type versionCmd struct{}

// Run prints the version, the commit it was built from if that is known, and the toolchain.
func (versionCmd) Run(p *program) error {
	_, err := fmt.Fprintln(p.stdout, versionLine())
	return err
}

// versionFlag is --version. It takes effect whatever else is on the command line.
type versionFlag bool

// BeforeReset is called by kong if the flag is given, before kong reports missing arguments.
func (versionFlag) BeforeReset(k *kong.Kong) error {
	_, err := fmt.Fprintln(k.Stdout, versionLine())
	k.Exit(exitOK)
	return err
}

func versionLine() string {
	return fmt.Sprintf("kvorum %s %s %s/%s", version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// builtFrom is the commit or the tag, for builds in which the Go toolchain cannot determine it. It
// is set by go build -ldflags "-X main.builtFrom=COMMIT".
var builtFrom string

// version returns the version that the Go toolchain recorded in the binary: a module version, or
// "devel" with the commit.
func version() string {
	if strings.HasPrefix(builtFrom, "v") {
		return builtFrom
	}
	if builtFrom != "" {
		return "devel-" + builtFrom[:min(12, len(builtFrom))]
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "devel"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, setting := range info.Settings {
		if setting.Key == "vcs.revision" {
			return "devel-" + setting.Value[:min(12, len(setting.Value))]
		}
	}
	return "devel"
}

// isTerminal reports whether a stream is a terminal.
func isTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
