package kvsim

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/sim/internal/build"
)

// counter is how much of some work is done.
type counter struct {
	atomic.Int64
	total int64 // 0: not known
	unit  string
	began time.Time
}

func (c *counter) String() string {
	done := c.Load()
	if c.total == 0 {
		return fmt.Sprintf("%d %s", done, c.unit)
	}
	text := fmt.Sprintf("%d of %d %s", done, c.total, c.unit)
	if done > 0 {
		left := time.Since(c.began) / time.Duration(done) * time.Duration(c.total-done)
		text += fmt.Sprintf(", about %s left", left.Round(time.Second))
	}
	return text
}

// progress prints the counter in a line every few seconds until stop is called. Lines suit both a
// terminal and the log of a CI job.
func (p *program) progress(total int, unit string) (c *counter, stop func()) {
	c = &counter{total: int64(total), unit: unit, began: time.Now()}
	return c, build.Config{Say: p.say}.While("%s", c)
}
