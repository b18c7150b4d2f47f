package vm

import (
	"net"
	"strconv"

	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/zeebo/xxh3"
)

// negative encodes an error as a negative number, which is how the functions of kvorum_network
// return errors.
func negative(e vnet.Errno) uint64 { return uint64(uint32(-int32(e))) }

// listen implements socket_listen(address, length, bound). It writes the port number to bound and
// returns a descriptor.
func (k *kernel) listen(mem Memory, a []uint64) uint64 {
	address, ok := mem.Read(u32(a[0]), u32(a[1]))
	if !ok {
		return negative(fault)
	}
	_, service, err := net.SplitHostPort(string(address))
	port, convErr := strconv.Atoi(service)
	if err != nil || convErr != nil || port < 0 {
		return negative(vnet.EINVAL)
	}
	l, errno := k.config.Host.Listen(port)
	if errno != 0 {
		return negative(errno)
	}
	mem.WriteUint32(u32(a[2]), uint32(l.Port()))
	return uint64(k.fds.add(descriptor{listener: l}))
}

// dial implements socket_dial(address, length). It returns a descriptor that becomes writable when
// the connection has succeeded or failed.
func (k *kernel) dial(mem Memory, a []uint64) uint64 {
	address, ok := mem.Read(u32(a[0]), u32(a[1]))
	if !ok {
		return negative(fault)
	}
	k.detail = xxh3.Hash(address)
	d, errno := k.config.Host.Dial(string(address), k.now)
	if errno != 0 {
		return negative(errno)
	}
	return uint64(k.fds.add(descriptor{dialing: d}))
}

// connected implements socket_connected(descriptor). It returns 0 if the connection is established,
// EAGAIN if it is still being opened, and the error otherwise.
func (k *kernel) connected(_ Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	switch {
	case d == nil:
		return negative(vnet.Errno(disk.EBADF))
	case d.end != nil:
		return 0
	case d.dialing == nil:
		return negative(vnet.ENOTCONN)
	}
	end, errno := d.dialing.Done()
	if errno != 0 {
		return negative(errno)
	}
	d.end, d.dialing = end, nil
	return 0
}

// accept implements sock_accept(listener, flags, result).
func (k *kernel) accept(mem Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil || d.listener == nil {
		return uint64(disk.EBADF)
	}
	end, errno := d.listener.Accept()
	if errno != 0 {
		return uint64(errno)
	}
	mem.WriteUint32(u32(a[2]), k.fds.add(descriptor{end: end}))
	return 0
}

// shutdown implements sock_shutdown(socket, how).
func (k *kernel) shutdown(_ Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil || d.end == nil {
		return uint64(disk.EBADF)
	}
	const write = 2
	if u32(a[1])&write != 0 {
		return uint64(d.end.ShutdownWrite(k.now))
	}
	return 0
}
