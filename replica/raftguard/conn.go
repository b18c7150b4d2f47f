package raftguard

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// Raft gives each message a fixed time, so a large message never passes a slow link (guard G27,
// fixed deadline). The connections in this file limit the time without progress instead. A sender
// cannot see progress by itself, because the buffers between the nodes can hold a whole message. So
// the receiver of a message that takes long sends a progressByte at regular intervals.

// progressByte is the one byte with which no MessagePack value begins. It is sent between replies.
const progressByte = 0xc1

// reportsPerTimeout is how often a receiver reports progress within Config.RPCTimeout.
const reportsPerTimeout = 5

// acceptedConn is a connection on which another member sends requests. It checks the requests with
// messageShape, reports progress, and closes itself if the sender stops in the middle of a request.
type acceptedConn struct {
	net.Conn
	layer  *streamLayer
	sender string

	// These fields are used only by Read.
	shape       messageShape
	hasDeadline bool

	readAt      atomic.Int64 // when bytes last arrived, as returned by streamLayer.now
	hasAdvanced atomic.Bool  // a part of an incomplete request has arrived since the last report
	// hasSnapshot is true from the start of a snapshot until its reply. Loading a snapshot can take
	// minutes, during which no bytes arrive.
	hasSnapshot atomic.Bool
	isReporting atomic.Bool // a call of reportProgress is scheduled
}

func newAcceptedConn(conn net.Conn, layer *streamLayer, sender string) *acceptedConn {
	c := &acceptedConn{Conn: conn, layer: layer, sender: sender}
	c.shape.values.maxBytes = layer.cfg.MaxMessageBytes
	c.readAt.Store(int64(layer.now()))
	return c
}

// Read implements net.Conn.
func (c *acceptedConn) Read(b []byte) (int, error) {
	// Setting a deadline fails only on a closed connection, which Conn.Read reports.
	if c.shape.isInsideRequest() {
		_ = c.SetReadDeadline(time.Now().Add(c.layer.cfg.RPCTimeout))
		c.hasDeadline = true
	} else if c.hasDeadline {
		_ = c.SetReadDeadline(time.Time{})
		c.hasDeadline = false
	}
	n, err := c.Conn.Read(b)
	c.layer.traffic.ReceivedBytes.Add(uint64(n))
	if refusal := c.shape.check(b[:n]); refusal != nil {
		return 0, refusal
	}
	if n > 0 {
		c.noteBytes()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.Conn.Close() // or raft would parse the rest of a snapshot as the next request
	}
	return n, err
}

func (c *acceptedConn) noteBytes() {
	c.readAt.Store(int64(c.layer.now()))
	if c.shape.ofSnapshot {
		c.hasSnapshot.Store(true)
	} else if c.shape.isInsideRequest() {
		c.hasAdvanced.Store(true)
	} else {
		return
	}
	c.scheduleReport()
}

func (c *acceptedConn) scheduleReport() {
	if c.isReporting.CompareAndSwap(false, true) {
		time.AfterFunc(c.layer.cfg.RPCTimeout/reportsPerTimeout, c.reportProgress)
	}
}

// reportProgress sends a progressByte if there was progress. The byte cannot land inside a reply,
// because raft sends each reply with one call of Write.
func (c *acceptedConn) reportProgress() {
	var err error
	if c.hasAdvanced.Swap(false) || c.hasSnapshot.Load() {
		_, err = c.Conn.Write([]byte{progressByte})
	}
	c.isReporting.Store(false)
	if err == nil && (c.hasAdvanced.Load() || c.hasSnapshot.Load()) {
		c.scheduleReport()
	}
}

// Write implements net.Conn.
func (c *acceptedConn) Write(reply []byte) (int, error) {
	c.hasSnapshot.Store(false)
	c.hasAdvanced.Store(false)
	return c.Conn.Write(reply)
}

// Close implements net.Conn. Raft calls it after it has handled the last request.
func (c *acceptedConn) Close() error {
	c.layer.forget(c)
	c.layer.traffic.disconnected.Fire()
	return c.Conn.Close()
}

// dialedConn is a connection on which this replica sends requests. Read and Write fail after
// Config.RPCTimeout without progress.
type dialedConn struct {
	net.Conn
	layer *streamLayer

	// readLock is full while reading is in use. It is no mutex because it is held while time
	// passes, and the virtual time of tests stands still while a goroutine waits for a mutex.
	readLock chan struct{}
	reading  struct {
		replies valueScanner
		unread  []byte // parts of replies that watchWrite has read
		err     error  // the first error, which every later Read returns
	}
	progressAt atomic.Int64 // when a Write last began or bytes last arrived, as returned by streamLayer.now
	isWriting  atomic.Bool
	isStalled  atomic.Bool // watchWrite has closed the connection
	watchdog   *time.Timer // calls watchWrite
}

func newDialedConn(conn net.Conn, layer *streamLayer) *dialedConn {
	c := &dialedConn{Conn: conn, layer: layer, readLock: make(chan struct{}, 1)}
	c.reading.replies.maxBytes = layer.cfg.MaxMessageBytes
	c.watchdog = time.AfterFunc(time.Hour, c.watchWrite)
	c.watchdog.Stop()
	return c
}

// Read implements net.Conn. Raft calls it only while it waits for a reply.
func (c *dialedConn) Read(b []byte) (n int, err error) {
	c.readLock <- struct{}{}
	defer func() { <-c.readLock }()
	if len(c.reading.unread) > 0 {
		n = copy(b, c.reading.unread)
		c.reading.unread = c.reading.unread[n:]
		return n, nil
	}
	for n == 0 && err == nil && len(b) > 0 {
		n, err = c.readReplies(b, c.layer.cfg.RPCTimeout)
	}
	return n, err
}

// readReplies reads once, and removes the progress bytes from b. The caller holds readLock.
func (c *dialedConn) readReplies(b []byte, timeout time.Duration) (int, error) {
	if c.reading.err != nil {
		return 0, c.reading.err
	}
	_ = c.SetReadDeadline(time.Now().Add(timeout)) // fails only on a closed connection, which Read reports
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.progressAt.Store(int64(c.layer.now()))
	}
	if n, c.reading.err = c.reading.replies.scanReplies(b[:n]); c.reading.err != nil {
		return 0, c.reading.err
	}
	return n, err
}

// Write implements net.Conn. It uses a watchdog, because a write to a TLS connection cannot be
// continued after its deadline.
func (c *dialedConn) Write(b []byte) (int, error) {
	c.progressAt.Store(int64(c.layer.now()))
	c.isWriting.Store(true)
	c.watchdog.Reset(c.layer.cfg.RPCTimeout / reportsPerTimeout)
	n, err := c.Conn.Write(b)
	c.isWriting.Store(false)
	c.watchdog.Stop()
	if err != nil && c.isStalled.Load() {
		err = fmt.Errorf("the receiver has taken no bytes for %v: %w", c.layer.cfg.RPCTimeout, os.ErrDeadlineExceeded)
	}
	return n, err
}

// watchWrite closes the connection if a Write has made no progress for too long. Raft reads only
// after it has written a whole request, so watchWrite has to read the progress bytes itself.
func (c *dialedConn) watchWrite() {
	if !c.isWriting.Load() {
		return
	}
	select {
	case c.readLock <- struct{}{}:
		var buffer [64]byte
		n, _ := c.readReplies(buffer[:], time.Millisecond) // the next Read gets a lasting error again
		c.reading.unread = append(c.reading.unread, buffer[:n]...)
		<-c.readLock
	default: // Read is waiting, and notices the progress
	}
	timeout := c.layer.cfg.RPCTimeout
	if left := timeout - (c.layer.now() - time.Duration(c.progressAt.Load())); left > 0 {
		c.watchdog.Reset(min(left, timeout/reportsPerTimeout))
		return
	}
	c.isStalled.Store(true)
	c.Conn.Close()
}

// Close implements net.Conn.
func (c *dialedConn) Close() error {
	c.layer.forget(c)
	return c.Conn.Close()
}
