package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/network"
)

// defaultAddress is the default endpoint of client commands, and the address on which 'kvorum dev'
// listens.
const defaultAddress = "127.0.0.1:8080"

// connection is how client commands reach the cluster.
type connection struct {
	Endpoint []string      `default:"http://127.0.0.1:8080" placeholder:"URL" group:"connection" help:"A node, router or load balancer of the cluster (default: listen of --config, else ${default}). Repeat it to name more."`
	Timeout  time.Duration `default:"10s" group:"connection" help:"Time for one operation, with all attempts (default ${default})."`
	Attempts *int          `placeholder:"N" group:"connection" help:"Number of attempts for requests that are safe to repeat; 0: until the timeout. Default: 8, and less than half a second while nobody listens at any endpoint."`
	Direct   bool          `group:"connection" help:"Fetch the slot table and send requests directly to the nodes of each shard."`

	credentials `embed:""`
}

// urls returns the endpoints as URLs. It adds http:// to an endpoint without a scheme, and the
// default port if that endpoint has no port either.
func (c connection) urls() (urls []string) {
	for _, endpoint := range c.Endpoint {
		if !strings.Contains(endpoint, "://") {
			if !strings.Contains(endpoint, ":") {
				endpoint += ":8080"
			}
			endpoint = "http://" + endpoint
		}
		urls = append(urls, endpoint)
	}
	return urls
}

func (c connection) open(change func(*client.Config)) (*client.Client, error) {
	if c.Timeout == 0 {
		return nil, cli.Usagef("--timeout 0s leaves no time: write one such as 10s")
	}
	// An empty list probably comes from an unset variable. Falling back to the default endpoint
	// could reach the wrong cluster.
	if len(c.Endpoint) == 0 {
		return nil, cli.Usagef("--endpoint is empty: give at least one, such as %s", defaultAddress)
	}
	config := client.Config{
		Endpoints: c.urls(),
		Timeout:   c.Timeout,
		Retry: client.RetryPolicy{
			MaxAttempts:        8,
			Base:               50 * time.Millisecond,
			Max:                time.Second,
			UnreachableTimeout: 300 * time.Millisecond,
		},
		DirectRouting: c.Direct,
		Dial:          network.Dial,
		UserAgent:     "kvorum-cli/" + version(),
	}
	if c.Attempts != nil {
		// The user asked for retries with --attempts, perhaps because a node is just starting.
		config.Retry.MaxAttempts, config.Retry.UnreachableTimeout = *c.Attempts, 0
	}
	if err := c.credentials.apply(&config); err != nil {
		return nil, err
	}
	if change != nil {
		change(&config)
	}
	opened, err := client.New(config)
	if err != nil {
		return nil, cli.UsageError{Err: err}
	}
	return opened, nil
}

// reading chooses how fresh a read must be.
type reading struct {
	Consistency string        `enum:"linearizable,bounded,stale" default:"linearizable" help:"linearizable, bounded (with --max-stale) or stale (default ${default})."`
	MaxStale    time.Duration `placeholder:"DURATION" help:"With --consistency bounded: how old the answer may be."`
}

func (r reading) apply(c *client.Config) error {
	c.Consistency, c.MaxStale = wire.Consistency(r.Consistency), r.MaxStale
	if r.MaxStale > 0 && c.Consistency != wire.Bounded {
		return cli.Usagef("--max-stale needs --consistency bounded")
	}
	if r.MaxStale == 0 && c.Consistency == wire.Bounded {
		return cli.Usagef("--consistency bounded needs --max-stale, a duration above zero such as 500ms")
	}
	return nil
}

// keyArgument is a KEY on the command line.
type keyArgument struct {
	Key    string `arg:"" help:"The key: 1 to 1024 bytes. If it begins with a dash and a letter, put -- before it."`
	Quoted bool   `help:"Read a key in double quotes as 'kvorum list' prints it: \"line\\n\", \"a\\x00b\"."`
}

func (k keyArgument) key() (string, error) { return asQuoted(k.Key, k.Quoted) }

func asQuoted(text string, quoted bool) (string, error) {
	if !quoted {
		return text, nil
	}
	key, err := unquoted(text)
	if err != nil {
		return "", cli.UsageError{Err: err}
	}
	return key, nil
}

// valueArgument is a KEY followed by a VALUE on the command line.
type valueArgument struct {
	keyArgument `embed:""`
	Value       string `arg:"" help:"The value; @FILE: the content of the file; -: standard input."`
	AsIs        bool   `help:"Store VALUE literally, even if it is - or begins with @."`
}

func (v valueArgument) read(p *program) ([]byte, error) {
	switch {
	case v.Value == "-" && !v.AsIs:
		if isTerminal(p.stdin) {
			fmt.Fprintln(p.stderr, "Type the value, then end it with Ctrl-D.")
		}
		return io.ReadAll(p.input())
	case strings.HasPrefix(v.Value, "@") && !v.AsIs:
		value, err := os.ReadFile(strings.TrimPrefix(v.Value, "@"))
		if err != nil {
			return nil, fmt.Errorf("%w; to store the text %s itself add --as-is", err, shellWord(v.Value))
		}
		return value, nil
	}
	return []byte(v.Value), nil
}

// writing holds the flags of all writes.
type writing struct {
	IfRevision *uint64 `placeholder:"N" help:"Only if the key is at this revision."`
	repeating  `embed:""`
}

// repeating holds the flags with which several commands can send the same write. The retries of one
// command are safe without them.
type repeating struct {
	IdempotencyKey givenIdempotencyKey `placeholder:"TEXT" xor:"repeat" help:"Execute once, however often the command is repeated with this text within ten minutes."`
	WriteID        givenWriteID        `placeholder:"ID" xor:"repeat" help:"Repeat a write whose outcome was unknown. Its error message gives the id."`
}

// givenIdempotencyKey is an idempotency key from the command line. An empty value is rejected,
// because it usually comes from a shell variable that was never set. If the value were ignored,
// repeating the command would execute the write again.
type givenIdempotencyKey string

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *givenIdempotencyKey) UnmarshalText(text []byte) error {
	*k = givenIdempotencyKey(text)
	return wire.CheckIdempotencyKey(string(text))
}

// givenWriteID is a write id from the command line.
type givenWriteID wire.WriteID

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *givenWriteID) UnmarshalText(text []byte) error {
	parsed, err := wire.ParseWriteID(string(text))
	*id = givenWriteID(parsed)
	return err
}

// options returns the options of the command's write. attempts is the value of --attempts, or nil.
func (r repeating) options(attempts *int) []client.Option {
	switch id := wire.WriteID(r.WriteID); {
	case !id.IsZero():
		return []client.Option{client.WriteID(id)}
	case r.IdempotencyKey != "":
		return []client.Option{client.IdempotencyKey(string(r.IdempotencyKey))}
	case attempts != nil && *attempts == 1:
		// A client that never retries sends no write id, but the user may want to repeat the write.
		return []client.Option{client.WriteID(client.NextWriteID(wire.WriteID{})), client.OnlyThisCall()}
	}
	return nil
}

func (w writing) options(attempts *int) []client.Option {
	list := w.repeating.options(attempts)
	if w.IfRevision != nil {
		list = append(list, client.IfRevision(*w.IfRevision))
	}
	return list
}
