//go:build unix

package network

import (
	"io"
	"net"
	"os"
	"syscall"
)

// AwaitReset waits on a connection whose peer has closed its sending half. It returns the socket's
// error when the connection is reset, or a timeout error when the read deadline passes. If c gives
// no access to its socket, it returns io.EOF immediately.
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
