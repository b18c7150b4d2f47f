//go:build !unix

package network

import (
	"io"
	"net"
)

// AwaitReset waits, on other systems, on a connection whose other end has closed its sending half,
// until it is reset or its read deadline has passed. Here that cannot be found out: it returns
// io.EOF at once.
func AwaitReset(net.Conn) error { return io.EOF }
