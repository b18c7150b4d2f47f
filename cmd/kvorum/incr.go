package main

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/kvorum/kvorum/client"
)

type incrCmd struct {
	keyArgument `embed:""`
	By          integer  `default:"1" placeholder:"N" help:"What to add; it may be negative (default ${default})."`
	Min         *integer `placeholder:"N" help:"Only if the sum is at least this."`
	Max         *integer `placeholder:"N" help:"Only if the sum is at most this."`
	writing     `embed:""`
	expiring    `embed:""`
	connection  `embed:""`
}

// Help is shown by 'kvorum incr --help'.
func (*incrCmd) Help() string {
	return "An absent key counts as 0. --ttl and --expires-at apply only if this command creates the key: " +
		"an existing key keeps its expiry. " +
		"Exit code 4: the sum would be out of range, and nothing was changed."
}

// Run increments a number.
func (c *incrCmd) Run(p *program) error {
	key, err := c.key()
	if err != nil {
		return err
	}
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	sum, _, err := kv.Increment(p.ctx, key, int64(c.By), c.options()...)
	if err != nil {
		return err
	}
	return p.confirm("%d\n", sum)
}

func (c *incrCmd) options() []client.Option {
	list := append(c.writing.options(c.Attempts), c.expiring.options()...)
	if c.Min != nil {
		list = append(list, client.Min(int64(*c.Min)))
	}
	if c.Max != nil {
		list = append(list, client.Max(int64(*c.Max)))
	}
	return list
}

// integer is a whole number that may be negative.
type integer int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *integer) UnmarshalText(text []byte) error {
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
		*s = -integer(n)
	default:
		*s = integer(n)
	}
	return nil
}
