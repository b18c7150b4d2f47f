package node

import (
	"errors"
	"fmt"
	"time"
)

// Timing holds the timeouts of requests. The struct tags define flags of `kvorum serve`, `dev` and
// `router`. DefaultTiming provides the same defaults to programs that do not parse flags, and a
// test checks that the two agree.
type Timing struct {
	LeaderWait  time.Duration `name:"leader-wait" default:"8s" group:"timing" help:"How long a request waits for a leader; at most 4/5 of --request-timeout."`
	ReadAttempt time.Duration `name:"read-attempt" default:"3s" hidden:"" help:"How long one replica may take for a read before another is asked. At most half of request-timeout."`

	ReadHeaderTimeout time.Duration `kong:"-"` // for the headers of a request
	ReadTimeout       time.Duration `kong:"-"` // for the whole request, plus 1 s for each KiB of its body
	IdleTimeout       time.Duration `name:"http-idle-timeout" default:"2m" group:"timing" help:"How long a connection may be idle. Keep it longer than that of a proxy."`
}

// DefaultTiming is what the flags default to.
func DefaultTiming() Timing {
	return Timing{
		LeaderWait:        8 * time.Second,
		ReadAttempt:       3 * time.Second,
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       30 * time.Second,
		IdleTimeout:       2 * time.Minute,
	}
}

// withDefaults replaces zeros by the defaults.
func (t Timing) withDefaults() Timing {
	d := DefaultTiming()
	for field, value := range map[*time.Duration]time.Duration{
		&t.LeaderWait:        d.LeaderWait,
		&t.ReadAttempt:       d.ReadAttempt,
		&t.ReadHeaderTimeout: d.ReadHeaderTimeout,
		&t.ReadTimeout:       d.ReadTimeout,
		&t.IdleTimeout:       d.IdleTimeout,
	} {
		if *field == 0 {
			*field = value
		}
	}
	return t
}

// Validate returns one error that lists all invalid values. None of the flags may be 0.
func (t Timing) Validate() error {
	var errs []error
	refuse := func(bad bool, format string, a ...any) {
		if bad {
			errs = append(errs, fmt.Errorf(format, a...))
		}
	}
	const least = time.Millisecond
	refuse(t.LeaderWait < least, "leader-wait %v is below %v", t.LeaderWait, least)
	refuse(t.ReadAttempt < least, "read-attempt %v is below %v", t.ReadAttempt, least)
	refuse(t.IdleTimeout < least, "http-idle-timeout %v is below %v", t.IdleTimeout, least)
	return errors.Join(errs...)
}
