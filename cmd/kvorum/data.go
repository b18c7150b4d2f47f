package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/cli"
)

type putCmd struct {
	valueArgument `embed:""`
	writing       `embed:""`
	expiring      `embed:""`
	IfAbsent      bool `xor:"condition" help:"Only if the key is not there (create)."`
	IfPresent     bool `xor:"condition" help:"Only if the key is there (update)."`
	connection    `embed:""`
}

// Run stores a value.
func (c *putCmd) Run(p *program) error {
	options := append(c.writing.options(c.Attempts), c.expiring.options()...)
	switch {
	case c.IfRevision != nil && (c.IfAbsent || c.IfPresent):
		return cli.Usagef("give one of --if-revision, --if-absent and --if-present")
	case c.IfAbsent:
		options = append(options, client.IfAbsent())
	case c.IfPresent:
		options = append(options, client.IfPresent())
	}
	return c.store(p, c.valueArgument, options)
}

type updateCmd struct {
	valueArgument `embed:""`
	writing       `embed:""`
	expiring      `embed:""`
	connection    `embed:""`
}

// Run replaces a value.
func (c *updateCmd) Run(p *program) error {
	err := c.store(p, c.valueArgument,
		slices.Concat([]client.Option{client.IfPresent()}, c.writing.options(c.Attempts), c.expiring.options()))
	var failure *client.Error
	if errors.As(err, &failure) {
		failure.Operation = "update" // the client library reports the operation as "put"
		if errors.Is(err, client.ErrPreconditionFailed) && failure.Problem != nil && failure.Problem.Revision == 0 {
			failure.Detail = "the key is absent: 'kvorum put' creates it"
		}
	}
	return err
}

// store writes the key and value of v and prints the result.
func (c connection) store(p *program, v valueArgument, options []client.Option) error {
	key, err := v.key()
	if err != nil {
		return err
	}
	value, err := v.read(p)
	if err != nil {
		return err
	}
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	written, err := kv.Put(p.ctx, key, value, options...)
	if err != nil {
		return err
	}
	verb := "replaced"
	if written.Created {
		verb = "created"
	}
	return p.confirm("%s %s at revision %d (shard %d, node %s)\n",
		verb, p.printable(key), written.Revision, written.Receipt.Shard, written.Receipt.Node)
}

// confirm prints that a write is done. If printing fails, the error says that the write succeeded,
// so that nobody takes it for a failed write.
func (p *program) confirm(format string, a ...any) error {
	if _, err := fmt.Fprintf(p.stdout, format, a...); err != nil {
		return fmt.Errorf("the write is done, but printing the confirmation failed: %w", err)
	}
	return nil
}

type getCmd struct {
	keyArgument `embed:""`
	JSON        bool `name:"json" help:"Print key, value and revision as one line of JSON, and ttl_ms or expires_at if the key expires."`
	Receipt     bool `help:"Say on standard error who answered, and how fresh the answer is."`
	reading     `embed:""`
	connection  `embed:""`
}

// Run prints a value unchanged. On a terminal it adds a final newline if the value has none.
func (c *getCmd) Run(p *program) error {
	key, err := c.key()
	if err != nil {
		return err
	}
	kv, err := c.openReader(c.reading)
	if err != nil {
		return err
	}
	defer kv.Close()
	item, err := kv.Get(p.ctx, key)
	var failure *client.Error
	if errors.As(err, &failure) {
		item.Receipt = failure.Receipt // a "not found" answer has a receipt too
	}
	if r := item.Receipt; c.Receipt && r.Node != "" {
		fmt.Fprintf(p.stderr, "revision %d, shard %d, node %s, epoch %d, term %d, index %d, %s\n",
			item.Revision, r.Shard, r.Node, r.Epoch, r.Term, r.Index, r.ConsistencyHeader())
		if !item.ExpiresAt.IsZero() {
			fmt.Fprintf(p.stderr, "expires at %s\n", wire.FormatDeadline(item.ExpiresAt))
		} else if item.ExpiresIn > 0 {
			fmt.Fprintf(p.stderr, "expires in %s\n", item.ExpiresIn)
		}
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return json.NewEncoder(p.stdout).Encode(entryOf(item))
	}
	if isTerminal(p.stdout) && !bytes.HasSuffix(item.Value, []byte("\n")) {
		item.Value = append(item.Value, '\n')
	}
	_, err = p.stdout.Write(item.Value)
	return err
}

func (c connection) openReader(r reading) (*client.Client, error) {
	var refused error
	kv, err := c.open(func(config *client.Config) { refused = r.apply(config) })
	if refused != nil {
		return nil, refused
	}
	return kv, err
}

func entryOf(item client.Item) wire.Entry {
	entry := wire.Entry{Key: []byte(item.Key), Value: item.Value, Revision: item.Revision, ExpiresAt: item.ExpiresAt}
	if item.ExpiresAt.IsZero() {
		entry.TTL = uint64(item.ExpiresIn.Milliseconds())
	}
	return entry
}
