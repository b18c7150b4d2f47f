package main

import (
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/cli"
)

type deleteCmd struct {
	Key        string `arg:"" optional:"" help:"The key. If it begins with a dash and a letter, put -- before it."`
	Prefix     string `placeholder:"KEY" help:"Delete all keys with this prefix, instead of one key. This is not atomic."`
	Quoted     bool   `help:"Read a key or prefix in double quotes as 'kvorum list' prints it: \"line\\n\", \"a\\x00b\"."`
	writing    `embed:""`
	connection `embed:""`
}

// Run deletes a key, or all keys with a prefix.
func (c *deleteCmd) Run(p *program) error {
	if (c.Key == "") == (c.Prefix == "") {
		return cli.Usagef("give a key, or --prefix for all keys with a prefix")
	}
	if c.Prefix != "" && c.writing != (writing{}) {
		return cli.Usagef(
			"--prefix takes no --if-revision, --idempotency-key or --write-id: a delete by prefix is safe to repeat")
	}
	key, err := asQuoted(c.Key+c.Prefix, c.Quoted)
	if err != nil {
		return err
	}
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	if c.Prefix != "" {
		return deletePrefix(p, kv, key)
	}
	written, err := kv.Delete(p.ctx, key, c.options(c.Attempts)...)
	if err != nil {
		return err
	}
	return p.confirm("deleted %s (shard %d, node %s)\n", p.printable(key), written.Receipt.Shard, written.Receipt.Node)
}

func deletePrefix(p *program, kv *client.Client, prefix string) error {
	deleted, err := kv.DeletePrefix(p.ctx, prefix, func(deleted uint64) { // every few seconds
		fmt.Fprintf(p.stderr, "%s deleted so far\n", counted(deleted, "key"))
	})
	if errors.Is(err, client.ErrUnknownOutcome) {
		return fmt.Errorf("%w; the same command deletes the rest", err)
	}
	if err != nil {
		return err
	}
	return p.confirm("deleted %s\n", counted(deleted, "key"))
}
