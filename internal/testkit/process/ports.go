package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/kvorum/kvorum/internal/network"
)

// Ports are below the range that the kernel uses for outgoing connections (from 32768 on Linux).
// Otherwise an outgoing connection could take the port of a node that is down.
const (
	lowestPort   = 15000
	highestPort  = 32000
	portsOfBlock = 500
	blocks       = (highestPort - lowestPort) / portsOfBlock
)

// Loopback returns the address of a port on 127.0.0.1.
func Loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// PortBlock is the part of the range that belongs to one cluster. A free port may belong to a node
// that is not started yet or is down. So each port is used only once until all others of the block
// were used. A lock on the block keeps it from other clusters, in this process and others, until it
// is closed or the process ends.
type PortBlock struct {
	held *os.File // locked; nil before the first port is taken
	base int
	next int // number of ports checked so far
}

// Take returns n different ports on which nobody listens.
func (b *PortBlock) Take(n int) (ports []int, err error) {
	if b.held == nil {
		if err := b.hold(); err != nil {
			return nil, err
		}
	}
	for range portsOfBlock {
		port := b.base + b.next%portsOfBlock
		b.next++
		l, err := network.Listen(context.Background(), Loopback(port))
		if err != nil {
			continue // used by another program
		}
		if err := l.Close(); err != nil {
			return nil, err
		}
		if ports = append(ports, port); len(ports) == n {
			return ports, nil
		}
	}
	return nil, fmt.Errorf("found only %d of %d free ports between %d and %d",
		len(ports), n, b.base, b.base+portsOfBlock)
}

// Close releases the block.
func (b *PortBlock) Close() error {
	if b.held == nil {
		return nil
	}
	err := b.held.Close()
	b.held = nil
	return err
}

// hold locks a free block.
func (b *PortBlock) hold() error {
	var last error
	for _, i := range rand.Perm(blocks) {
		file, err := lockFile(filepath.Join(os.TempDir(), fmt.Sprintf("kvorum-ports-%d", i)))
		if err != nil {
			last = err
			continue
		}
		b.held, b.base = file, lowestPort+i*portsOfBlock
		return nil
	}
	return fmt.Errorf(
		"all %d blocks of ports between %d and %d are held by other clusters, or their locks can't be had: %w",
		blocks, lowestPort, highestPort, last)
}

// lockFile opens or creates a file and locks it exclusively. A file of another user can be locked
// even if it is not writable.
func lockFile(name string) (*os.File, error) {
	file, err := os.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		file, err = os.OpenFile(name, os.O_RDONLY|os.O_CREATE, 0o644)
	}
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", name, err), file.Close())
	}
	return file, nil
}
