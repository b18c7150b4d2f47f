package network

import (
	"fmt"
	"syscall"
	"time"
)

// Socket options that package syscall does not define. Their values are the same on all Linux
// architectures.
const (
	tcpUserTimeout  = 18 // TCP_USER_TIMEOUT
	tcpNotSentLimit = 25 // TCP_NOTSENT_LOWAT
)

// unsentBytes limits how much unsent data the kernel buffers for one connection. By default the
// kernel buffers up to 4 MiB for each connection whose peer does not read, and that memory is
// charged to the process's container.
const unsentBytes = 256 << 10

// limitUnacknowledged returns a control that makes the kernel close a connection whose data stays
// unacknowledged for the given time, and that applies unsentBytes. Accepted connections inherit
// both options from their listener. Without the timeout, net.ipv4.tcp_retries2 applies, which means
// about 15 minutes.
func limitUnacknowledged(after time.Duration) control {
	return func(network, address string, raw syscall.RawConn) error {
		var err error
		if failed := raw.Control(func(fd uintptr) {
			err = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(after.Milliseconds()))
			// Ignore errors, because this option only saves memory and some sandboxes do not
			// support it.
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
