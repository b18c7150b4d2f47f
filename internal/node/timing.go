package node

import (
	"errors"
	"fmt"
	"time"
)

// Timing has the timeouts of requests. The struct tags are flags of `kvorum serve`, `dev` and
// `router`, with name, default and help. DefaultTiming gives the same defaults to programs that do
// not parse flags; a test compares them.
type Timing struct {
	LeaderWait  time.Duration `name:"leader-wait" default:"8s" group:"timing" help:"How long a request waits for its shard to have a leader; then it gets 503, not applied. It should be longer than two elections. At most four fifths of --request-timeout, so that the new leader has time for the request."`
	ReadAttempt time.Duration `name:"read-attempt" default:"3s" group:"timing" help:"How long one replica may take for a read before another is asked. At most half of request-timeout."`

	ReadHeaderTimeout time.Duration `name:"http-read-header-timeout" default:"10s" group:"timing" help:"Time for a client to send the headers of a request; then the connection is closed."`
	ReadTimeout       time.Duration `name:"http-read-timeout" default:"30s" group:"timing" help:"Time for a client to send a whole request, its body included, and one second more for each KiB of the body that has come; then the connection is closed. So slow clients succeed, and silent ones are disconnected."`
	IdleTimeout       time.Duration `name:"http-idle-timeout" default:"2m" group:"timing" help:"How long a connection may be idle between requests. Keep it longer than that of a proxy: if the server closes while a request is sent, its outcome is unknown."`
}

// DefaultTiming is what the flags default to.
func DefaultTiming() Timing {
	return Timing{LeaderWait: 8 * time.Second, ReadAttempt: 3 * time.Second, ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute}
}

// withDefaults replaces zeros by the defaults.
func (t Timing) withDefaults() Timing {
	d := DefaultTiming()
	for field, value := range map[*time.Duration]time.Duration{
		&t.LeaderWait: d.LeaderWait, &t.ReadAttempt: d.ReadAttempt, &t.ReadHeaderTimeout: d.ReadHeaderTimeout, &t.ReadTimeout: d.ReadTimeout, &t.IdleTimeout: d.IdleTimeout,
	} {
		if *field == 0 {
			*field = value
		}
	}
	return t
}

// Validate returns one error with all that is wrong. None of the times may be 0.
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
	refuse(t.ReadHeaderTimeout < least, "http-read-header-timeout %v is below %v", t.ReadHeaderTimeout, least)
	refuse(t.ReadTimeout < t.ReadHeaderTimeout, "http-read-timeout %v is below http-read-header-timeout %v: it includes the headers", t.ReadTimeout, t.ReadHeaderTimeout)
	refuse(t.IdleTimeout < least, "http-idle-timeout %v is below %v", t.IdleTimeout, least)
	return errors.Join(errs...)
}
