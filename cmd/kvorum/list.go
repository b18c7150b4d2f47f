package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/cli"
)

type listCmd struct {
	Prefix     string `empty:"" placeholder:"KEY" help:"Only keys with this prefix."`
	Start      string `empty:"" placeholder:"KEY" help:"Only keys from this one on."`
	End        string `empty:"" placeholder:"KEY" help:"Only keys below this one."`
	Delimiter  string `placeholder:"TEXT" help:"Group keys like directories: cut each key after the first TEXT that follows the prefix, and print each result once."`
	Quoted     bool   `help:"Read a prefix, start, end or delimiter in double quotes as this command prints keys: \"a\\x00\"."`
	Reverse    bool   `help:"Begin with the greatest key."`
	Limit      int    `placeholder:"N" help:"Maximum number of keys."`
	KeysOnly   bool   `help:"Print no values."`
	Count      bool   `help:"Print only the number of keys."`
	Snapshot   bool   `help:"Read all shards at one moment. It lists at most 100000 keys."`
	JSON       bool   `name:"json" help:"Print a line of JSON per key, which 'kvorum import' can read."`
	reading    `embed:""`
	connection `embed:""`
}

// Run lists keys, one per line. Keys that would break a line are quoted.
func (c *listCmd) Run(p *program) error {
	options, err := c.listOptions()
	if err != nil {
		return err
	}
	kv, err := c.openReader(c.reading)
	if err != nil {
		return err
	}
	defer kv.Close()
	if c.Count {
		count, err := kv.Count(p.ctx, options)
		if err == nil {
			_, err = fmt.Fprintln(p.stdout, count)
		}
		return err
	}
	out := bufio.NewWriter(p.stdout)
	for item, err := range kv.List(p.ctx, options) {
		if err == nil {
			err = c.print(p, item, out)
		}
		if err != nil {
			_ = out.Flush() // what was read before the failure is still of use
			return err
		}
	}
	return out.Flush()
}

func (c *listCmd) listOptions() (o client.ListOptions, err error) {
	switch {
	case c.Limit < 0:
		return o, cli.Usagef("--limit %d is negative", c.Limit)
	case c.Count && (c.Limit > 0 || c.Delimiter != "" || c.Reverse || c.KeysOnly):
		return o, cli.Usagef("--count counts all keys of --prefix, --start and --end: leave out --limit, " +
			"--delimiter, --reverse and --keys-only")
	case c.Snapshot && wire.Consistency(c.Consistency) != wire.Linearizable:
		return o, cli.Usagef("--snapshot is always linearizable: leave it out, or use --consistency linearizable")
	}
	o = client.ListOptions{
		Prefix:    c.Prefix,
		Start:     c.Start,
		End:       c.End,
		Delimiter: c.Delimiter,
		Reverse:   c.Reverse,
		KeysOnly:  c.KeysOnly,
		Limit:     c.Limit,
		Snapshot:  c.Snapshot,
	}
	for _, text := range []*string{&o.Prefix, &o.Start, &o.End, &o.Delimiter} {
		if *text, err = asQuoted(*text, c.Quoted); err != nil {
			return o, err
		}
	}
	return o, nil
}

func (c *listCmd) print(p *program, item client.Item, out io.Writer) (err error) {
	entry := entryOf(item)
	if item.IsPrefix {
		entry.Kind = wire.CommonPrefix
	} else if c.KeysOnly {
		entry.Kind = wire.KeyOnly
	}
	switch {
	case c.JSON:
		encoder := json.NewEncoder(out)
		encoder.SetEscapeHTML(false)
		err = encoder.Encode(entry)
	case entry.Kind == wire.KeyAndValue:
		_, err = fmt.Fprintf(out, "%s\t%s\n", p.printable(item.Key), p.printable(string(item.Value)))
	default:
		_, err = fmt.Fprintln(out, p.printable(item.Key))
	}
	return err
}
