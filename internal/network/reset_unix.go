//go:build unix

package network

import (
	"io"
	"net"
	"os"
	"syscall"
)

// AwaitReset waits on a connection whose other end has closed its sending half. It returns the
// reason when the connection is reset, or a timeout when its read deadline has passed. Where this
// cannot be found out it returns io.EOF at once.
func AwaitReset(c net.Conn) error {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return io.EOF
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var reason error
	waited := raw.Read(func(fd uintptr) bool {
		errno, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_ERROR)
		if err == nil && errno != 0 {
			err = syscall.Errno(errno)
		}
		reason = os.NewSyscallError("read", err)
		return err != nil
	})
	if waited != nil {
		return waited
	}
	return &net.OpError{Op: "read", Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: reason}
}
