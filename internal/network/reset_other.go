//go:build !unix

package network

import (
	"io"
	"net"
)

// AwaitReset returns io.EOF immediately, because this system offers no way to wait for the reset of
// a half-closed connection. See the Unix version.
func AwaitReset(net.Conn) error { return io.EOF }
