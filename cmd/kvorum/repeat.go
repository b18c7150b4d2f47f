package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// howToRepeat returns advice for a write whose outcome is unknown: a command that repeats the write
// with the same write id or idempotency key. The write is then executed at most once, and the
// command reports the result of that execution. howToRepeat returns "" for all other errors.
func howToRepeat(err error, line commandLine) string {
	var failure *client.Error
	if !errors.As(err, &failure) || failure.Outcome != wire.Unknown {
		return ""
	}
	name, value, within := "--write-id=", failure.WriteID.String(), "a minute"
	if failure.IdempotencyKey != "" {
		name, value, within = "--idempotency-key=", failure.IdempotencyKey, "ten minutes"
	} else if failure.WriteID.IsZero() {
		return ""
	}
	isGiven := func(flag string) bool { return strings.HasPrefix(flag, name) }
	line.flags = append(slices.DeleteFunc(slices.Clone(line.flags), isGiven), name+value)
	same := ""
	if line.takesInput() {
		same = ", with the same value on standard input"
	} else if slices.ContainsFunc(line.own, func(arg string) bool { return len(arg) > maxShownArgument }) {
		same = ", with the same arguments in place of ..."
	}
	return fmt.Sprintf(
		"To learn the outcome, and to have it done if it was not, repeat it within %s%s:\n  %s\n",
		within, same, commandText(line.inWrittenOrder()))
}

// inWrittenOrder returns the arguments in the order in which people write them.
func (l commandLine) inWrittenOrder() []string {
	own := l.own
	if slices.ContainsFunc(own, looksLikeFlag) {
		own = append([]string{"--"}, own...)
	}
	return slices.Concat(l.words, l.flags, own)
}

// takesInput reports whether the value to put comes from standard input.
func (l commandLine) takesInput() bool {
	isPut := slices.Equal(l.words, []string{"put"}) || slices.Equal(l.words, []string{"update"})
	return isPut && len(l.own) == 2 && l.own[1] == "-" && !slices.Contains(l.flags, "--as-is")
}
