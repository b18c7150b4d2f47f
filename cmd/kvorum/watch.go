package main

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/cli"
)

type watchCmd struct {
	Key        string  `arg:"" optional:"" help:"The key. If it begins with a dash and a letter, put -- before it."`
	Prefix     *string `empty:"" placeholder:"KEY" help:"Watch all keys with this prefix, instead of one key. --prefix=\"\" watches all."`
	Quoted     bool    `help:"Read a key or prefix in double quotes as 'kvorum list' prints it: \"line\\n\", \"a\\x00b\"."`
	FromNow    bool    `help:"Print only changes, not the keys that exist at the beginning."`
	Previous   bool    `help:"Print the value before each change, too."`
	JSON       bool    `name:"json" help:"Print each event as one line of JSON."`
	connection `embed:""`
}

// Help is shown by 'kvorum watch --help'.
func (*watchCmd) Help() string {
	return `Each line is put, deleted or expired, the key, and its value. The keys that exist come first, then a line
"ready", then each change as it happens, until Ctrl-C. After a lost connection the command resumes where it was.
If that does not succeed at once, it prints "stale" and the reason, and later "ready" when it is up to date again.

    kvorum watch user:a
    kvorum watch --prefix user: --from-now --json`
}

// Run prints events until it is interrupted.
func (c *watchCmd) Run(p *program) error {
	if (c.Key == "") == (c.Prefix == nil) {
		return cli.Usagef("give a key, or --prefix for all keys with a prefix")
	}
	options := client.WatchOptions{FromNow: c.FromNow, Previous: c.Previous}
	var err error
	if c.Prefix == nil {
		options.Key, err = asQuoted(c.Key, c.Quoted)
	} else {
		options.Prefix, err = asQuoted(*c.Prefix, c.Quoted)
		options.AllKeys = options.Prefix == ""
	}
	if err != nil {
		return err
	}
	kv, err := c.open(c.longRunning)
	if err != nil {
		return err
	}
	defer kv.Close()
	for event, err := range kv.Watch(p.ctx, options) {
		if err != nil && p.ctx.Err() != nil {
			return nil // the normal end
		}
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintln(p.stdout, c.line(p, event)); err != nil {
			return err
		}
	}
	return nil
}

func (c *watchCmd) line(p *program, event client.Event) string {
	if c.JSON {
		return eventJSON(event)
	}
	switch event.Kind {
	case wire.EventReady:
		return event.Kind
	case wire.EventStale:
		return event.Kind + "\t" + p.printable(oneLine(event.Cause))
	}
	columns := []string{event.Kind, p.printable(event.Item.Key)}
	if event.Kind == wire.EventPut {
		columns = append(columns, p.printable(string(event.Item.Value)))
	}
	if event.Previous != nil {
		columns = append(columns, "before: "+p.printable(string(event.Previous.Value)))
	}
	return strings.Join(columns, "\t")
}

// eventJSON is the data of an event as the servers send it, with its kind in the field "event".
func eventJSON(event client.Event) string {
	kind := fmt.Sprintf(`{"event":%q`, event.Kind)
	switch event.Kind {
	case wire.EventReady:
		return kind + "}"
	case wire.EventStale:
		cause, _ := json.Marshal(event.Cause.Error()) // encoding a string cannot fail
		return kind + `,"cause":` + string(cause) + "}"
	}
	data := wire.KeyEvent{Entry: entryOf(event.Item), HasValue: event.Kind == wire.EventPut}
	if event.Previous != nil {
		previous := entryOf(*event.Previous)
		data.Previous = &previous
	}
	text, _ := json.Marshal(data) // encoding bytes and numbers cannot fail
	return kind + "," + string(text[1:])
}

// longRunning adjusts the retry policy for long-running commands, so that they wait while a node
// restarts.
func (c connection) longRunning(config *client.Config) {
	if c.Attempts == nil {
		config.Retry.MaxAttempts, config.Retry.UnreachableTimeout = 0, c.Timeout
	}
}
