package schedule

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
)

// drawFlags returns flags for the nodes that make rare events frequent, such as snapshots,
// compaction of the log, and sending many entries to a follower.
func drawFlags(draw *rand.Rand) (flags []string) {
	pick := func(name string, values ...string) {
		flags = append(flags, fmt.Sprintf("--%s=%s", name, oneOf(draw, values...)))
	}
	// The election timeout must not be shorter than the heartbeat timeout, and the lease must not
	// be longer.
	heartbeat := oneOf(draw, "300ms", "300ms", "300ms", "500ms", "500ms", "1s")
	pick("heartbeat-timeout", heartbeat)
	pick("election-timeout", heartbeat, heartbeat, "1s")
	pick("leader-lease-timeout", "200ms", heartbeat)
	// An idle leader sends messages at this interval, so short intervals make the simulation slow.
	pick("commit-timeout", "50ms", "100ms", "200ms", "200ms")
	pick("rpc-timeout", "500ms", "1s", "5s")
	pick("max-append-entries", "1", "4", "64")
	pick("snapshot-interval", "300ms", "1s", "5s")
	pick("snapshot-threshold", "8", "32", "128", "8192")
	pick("trailing-logs", "1", "1", "4", "4", "32", "10240")
	pick("snapshot-retain", "1", "2")
	pick("batch-operations", "1", "2", "16", "512")
	pick("confirm-timeout", "300ms", "1s")
	pick("disk-stall-timeout", "1s", "2s")
	pick("proposal-timeout", "300ms", "1s", "2s", "10s")
	// Some of these values are shorter than the clients' timeouts, so that clients get a reply
	// before they give up.
	pick("request-timeout", "400ms", "1s", "2s", "4s")
	pick("idempotency-bytes", "1MiB", "64MiB")
	pick("drain-time", "10ms", "300ms", "1500ms")
	for _, s := range extremeSettings() {
		if draw.IntN(s.oneIn) == 0 {
			pick(s.name, s.values...)
		}
	}
	return flags
}

// drawJournalSize returns the flag that sets the size of the journal. The size is usually so small
// that the journal's ring wraps around, fills up, and cannot hold some entries. Few seeds use the
// default size, because it costs a lot of memory.
func drawJournalSize(draw *rand.Rand) (flag string) {
	kib := oneOf(draw, 64, 64, 64, 128, 256, 1024)
	if draw.IntN(25) == 0 {
		kib = 64 << 10
	}
	return fmt.Sprint("--journal-bytes=", kib<<10)
}

// drawShutdownGrace sometimes returns a flag that ends a graceful stop before it is complete.
func drawShutdownGrace(draw *rand.Rand) (flags []string) {
	if draw.IntN(6) > 0 {
		return nil
	}
	return []string{"--shutdown-grace=" + oneOf(draw, "5ms", "50ms", "400ms")}
}

// setting is an optional flag. One seed in oneIn sets the flag, to a random one of the values.
type setting struct {
	name   string
	oneIn  int
	values []string
}

// extremeSettings lists unusual but valid flag values. They lead into code paths that a short run
// does not reach otherwise.
func extremeSettings() []setting {
	return []setting{
		{"log-least-bytes", 2, []string{"4096", "16384"}},
		{"log-cache-bytes", 4, []string{"1", "2048"}},
		{"snapshot-bytes", 8, []string{"65536"}},
		{"trailing-bytes", 8, []string{"1", "1024"}},
		{"batch-bytes", 8, []string{"1", "200"}},
		{"queue-operations", 10, []string{"2", "8"}},
		{"queue-bytes", 16, []string{"8192"}},
		{"max-requests", 16, []string{"12"}},
		{"leader-wait", 6, []string{"5ms", "100ms"}},
		{"read-attempt", 6, []string{"50ms", "200ms"}},
		{"http-idle-timeout", 12, []string{"200ms", "1s"}},
		{"disk-probe-interval", 8, []string{"50ms"}},
		{"disk-reserve-bytes", 2, []string{"0", "65536"}},
		{"slot-function", 6, []string{"hash"}},
		{"watch-history-bytes", 3, []string{"1", "1024", "8192"}},
	}
}

// NumberOfFlag returns the value of a flag that is a number, or a size in KiB or MiB. It reports
// false if Flags has no such value.
func (s *Schedule) NumberOfFlag(name string) (int64, bool) {
	text, unit := s.Flag(name), int64(1)
	if number, found := strings.CutSuffix(text, "KiB"); found {
		text, unit = number, 1<<10
	} else if number, found := strings.CutSuffix(text, "MiB"); found {
		text, unit = number, 1<<20
	}
	number, err := strconv.ParseInt(text, 10, 64)
	return number * unit, err == nil
}

// Flag returns the value that Flags has for the flag with this name, or "".
func (s *Schedule) Flag(name string) (value string) {
	for _, flag := range s.Flags {
		if rest, found := strings.CutPrefix(flag, "--"+name+"="); found {
			value = rest
		}
	}
	return value
}
