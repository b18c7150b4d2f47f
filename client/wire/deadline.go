package wire

import (
	"errors"
	"fmt"
	"time"
)

// lastDeadline is the end of the year 9999, in ms since 1970: RFC 3339 has no later time.
const lastDeadline = 253402300799999

// errTwoExpiries refuses a line that has both a time to live and a deadline.
var errTwoExpiries = errors.New("ttl_ms and expires_at exclude each other: give one")

// ParseDeadline reads a value of expires_at: a time in RFC 3339 that CheckDeadline accepts. The
// result is in UTC, and rounded down to whole ms.
func ParseDeadline(text string) (time.Time, error) {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return time.Time{}, fmt.Errorf(
			"expires_at %.40q is not a time with a zone (RFC 3339): use one such as 2030-01-31T18:00:00Z", text)
	}
	if err := CheckDeadline(t); err != nil {
		return time.Time{}, err
	}
	return DeadlineAt(DeadlineMilliseconds(t)), nil
}

// CheckDeadline rejects times after the year 9999, and times up to the start of 1970, which usually
// come from a variable that was never set. Other times in the past are valid.
func CheckDeadline(t time.Time) error {
	if t.Before(time.UnixMilli(1)) || !t.Before(time.UnixMilli(lastDeadline+1)) {
		return fmt.Errorf("expires_at is %s: use a time after the start of 1970 and before the year 10000",
			FormatDeadline(t))
	}
	return nil
}

// FormatDeadline returns a value of expires_at, such as 2030-01-31T18:00:00.25Z.
func FormatDeadline(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.999Z") }

// DeadlineAt converts ms since 1970 to a time in UTC. It converts 0, which means no deadline, to
// the zero time.
func DeadlineAt(milliseconds uint64) time.Time {
	if milliseconds == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(milliseconds)).UTC()
}

// DeadlineMilliseconds is the inverse of DeadlineAt.
func DeadlineMilliseconds(t time.Time) uint64 {
	if t.IsZero() {
		return 0
	}
	return uint64(t.UnixMilli())
}

// TimeLeft estimates the time until an existing key expires. If the key has a deadline, the result
// is the time until that deadline by the local clock, but at least MinTTL. Otherwise the result is
// ttl, which is given in ms.
func TimeLeft(ttl uint64, deadline time.Time) time.Duration {
	if deadline.IsZero() {
		return time.Duration(ttl) * time.Millisecond
	}
	return max(time.Until(deadline).Truncate(time.Millisecond), MinTTL)
}

// deadlineField returns the JSON field expires_at; nil for the zero time.
func deadlineField(t time.Time) *string {
	if t.IsZero() {
		return nil
	}
	text := FormatDeadline(t)
	return &text
}

// parseDeadlineField is the inverse of deadlineField.
func parseDeadlineField(text *string) (time.Time, error) {
	if text == nil {
		return time.Time{}, nil
	}
	return ParseDeadline(*text)
}
