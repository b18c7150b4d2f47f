package main

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/wire"
)

type incrCmd struct {
	keyArgument `embed:""`
	By          step `default:"1" placeholder:"N" help:"What to add; it may be negative (default ${default})."`
	writing     `embed:""`
	expiring    `embed:""`
	connection  `embed:""`
}

// Help is shown by 'kvorum incr --help'.
func (*incrCmd) Help() string {
	return "An absent key counts from 0. --ttl and --expires-at are for a key that this command creates: one that is there keeps its expiry."
}

// Run increments a number.
func (c *incrCmd) Run(p *program) error {
	key, err := c.key()
	if err != nil {
		return err
	}
	kv, err := c.open(exactlyOnce)
	if err != nil {
		return err
	}
	defer kv.Close()
	sum, _, err := kv.Increment(p.ctx, key, int64(c.By), append(c.writing.options(), c.expiring.options()...)...)
	if err != nil {
		return err
	}
	return p.confirm("%d\n", sum)
}

// step is a whole number that may be negative.
type step int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *step) UnmarshalText(text []byte) error {
	digits, isNegative := strings.CutPrefix(string(text), "-")
	n, err := wholeNumber(digits, 63)
	switch {
	case err != nil && string(text) == fmt.Sprint(math.MinInt64):
		*s = math.MinInt64
		return nil
	case errors.Is(err, errNoWholeNumber):
		return fmt.Errorf("%q: %w from %d to %d", text, errNoWholeNumber, int64(math.MinInt64), int64(math.MaxInt64))
	case err != nil:
		return err
	case isNegative:
		*s = -step(n)
	default:
		*s = step(n)
	}
	return nil
}

// expiring is for writes that may create a key.
type expiring struct {
	TTL       *time.Duration `name:"ttl" xor:"expiry" placeholder:"DURATION" help:"Delete the key when the cluster has run for this time, such as 30s or 24h."`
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
	t, err := wire.ParseDeadline(string(text))
	*d = deadline(t)
	return err
}
