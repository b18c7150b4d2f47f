package main

import (
	"fmt"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// noExpiry is what ttl prints and expire reads for a key that does not expire.
const noExpiry = "none"

type ttlCmd struct {
	keyArgument `embed:""`
	reading     `embed:""`
	connection  `embed:""`
}

// Help is shown by 'kvorum ttl --help'.
func (*ttlCmd) Help() string {
	return "It prints a duration such as 6d23h59m58.5s, or none. Exit code 4: there is no such key. For a number, " +
		"use 'kvorum get --json'."
}

// Run prints how long a key still lives.
func (c *ttlCmd) Run(p *program) error {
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
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(p.stdout, ttlText(item.ExpiresIn))
	return err
}

func ttlText(left time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case left == 0:
		return noExpiry
	case left < day:
		return left.String()
	}
	return fmt.Sprintf("%dd%s", left/day, left%day)
}

type expireCmd struct {
	keyArgument `embed:""`
	When        expiry `arg:"" help:"A duration from now on, such as 30s or 7d; a time, such as 2030-01-31T18:00:00Z; or none (also: never)."`
	writing     `embed:""`
	connection  `embed:""`
}

// Run changes the expiry of a key.
func (c *expireCmd) Run(p *program) error {
	key, err := c.key()
	if err != nil {
		return err
	}
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	var written client.Written
	if c.When.deadline.IsZero() {
		written, err = kv.SetExpiry(p.ctx, key, c.When.ttl, c.options(c.Attempts)...)
	} else {
		written, err = kv.SetDeadline(p.ctx, key, c.When.deadline, c.options(c.Attempts)...)
	}
	if err != nil {
		return err
	}
	return p.confirm("changed the expiry of %s at revision %d (shard %d, node %s)\n",
		p.printable(key), written.Revision, written.Receipt.Shard, written.Receipt.Node)
}

// expiry is a time to live, a deadline, or neither.
type expiry struct {
	ttl      time.Duration
	deadline time.Time
}

// UnmarshalText implements encoding.TextUnmarshaler. It refuses 0s, which means "now" to some
// programs and "never" to others.
func (e *expiry) UnmarshalText(text []byte) error {
	if ttl, err := wire.ParseDuration(string(text)); err == nil && ttl > 0 {
		e.ttl = ttl
	} else if at, err := wire.ParseDeadline(string(text)); err == nil {
		e.deadline = at
	} else if string(text) != noExpiry && string(text) != "never" { // the console shows "never"
		return fmt.Errorf(
			"%q: write a duration above zero such as 30s or 7d, a time such as 2030-01-31T18:00:00Z, or %s",
			text, noExpiry)
	}
	return nil
}

// expiring holds the expiry flags of writes that may create a key.
type expiring struct {
	TTL       *time.Duration `name:"ttl" xor:"expiry" placeholder:"DURATION" help:"Delete the key when the cluster has run for this time, such as 30s or 7d."`
	ExpiresAt *deadline      `xor:"expiry" placeholder:"TIME" help:"Delete the key at this time, such as 2030-01-31T18:00:00Z. Without this or --ttl it does not expire."`
}

func (e expiring) options() []client.Option {
	switch {
	case e.TTL != nil:
		return []client.Option{client.TTL(*e.TTL)}
	case e.ExpiresAt != nil:
		return []client.Option{client.ExpiresAt(time.Time(*e.ExpiresAt))}
	}
	return nil
}

// deadline is the value of --expires-at.
type deadline time.Time

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *deadline) UnmarshalText(text []byte) error {
	if _, err := wire.ParseDuration(string(text)); err == nil {
		return fmt.Errorf("%s is a duration: write --ttl=%[1]s", text)
	}
	t, err := wire.ParseDeadline(string(text))
	*d = deadline(t)
	return err
}
