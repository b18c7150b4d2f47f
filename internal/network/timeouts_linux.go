package network

import (
	"fmt"
	"syscall"
	"time"
)

// Options that package syscall does not name. They are the same on all of Linux.
const (
	tcpUserTimeout  = 18 // TCP_USER_TIMEOUT
	tcpNotSentLimit = 25 // TCP_NOTSENT_LOWAT
)

// unsentBytes is how much of a reply the kernel buffers before it can be sent. By default it is up
// to 4 MiB for each connection whose other end does not read, and that memory counts for the
// process's container.
const unsentBytes = 256 << 10

// limitUnacknowledged makes the kernel end connections of a socket when data stays unacknowledged
// for so long, and sets unsentBytes. A listener's connections inherit both. Without it
// net.ipv4.tcp_retries2 decides, which means about 15 minutes.
func limitUnacknowledged(after time.Duration) control {
	return func(network, address string, raw syscall.RawConn) error {
		var err error
		if failed := raw.Control(func(fd uintptr) {
			err = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(after.Milliseconds()))
			// Only a saving: some sandboxes do without this option.
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotSentLimit, unsentBytes)
		}); failed != nil {
			err = failed
		}
		if err != nil {
			return fmt.Errorf("set TCP_USER_TIMEOUT for %s: %w", address, err)
		}
		return nil
	}
}
