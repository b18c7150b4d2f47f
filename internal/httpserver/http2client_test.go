package httpserver

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

// Frames and flags that only the tests need.
const (
	frameData     = 0x0
	framePing     = 0x6
	frameSettings = 0x4
	frameGoAway   = 0x7
	flagEndStream = 0x1
)

// serveTLS is like serve, with a certificate.
func serveTLS(t *testing.T, o Options) string {
	t.Helper()
	o.Certificate = loadCertificate(t).Get
	return serve(t, o)
}

// newBrowser returns a client that prefers HTTP/2.
func newBrowser(t *testing.T) *http.Client {
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: waitTimeout}
}

// frameClient speaks HTTP/2 by hand, so that it can misbehave.
type frameClient struct {
	*tls.Conn
	t *testing.T
}

func offerHTTP2(t *testing.T, address string) *tls.Conn {
	t.Helper()
	bare, err := network.Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { bare.Close() })
	c := tls.Client(bare, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocolHTTP2, protocolHTTP1}})
	_ = c.SetDeadline(time.Now().Add(waitTimeout))
	if err := c.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

// dialHTTP2 opens a connection on which the server may send window bytes of each reply's body.
func dialHTTP2(t *testing.T, address string, window uint32) *frameClient {
	t.Helper()
	c := &frameClient{offerHTTP2(t, address), t}
	_, _ = io.WriteString(c, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n") // if this fails, so does the next read
	const initialWindowSize = 4
	c.send(frameSettings, 0, 0, binary.BigEndian.AppendUint32([]byte{0, initialWindowSize}, window))
	return c
}

// send ignores errors, because several tests make the server close the connection.
func (c *frameClient) send(kind, flags byte, stream uint32, payload []byte) {
	frame := []byte{byte(len(payload) >> 16), byte(len(payload) >> 8), byte(len(payload)), kind, flags}
	_, _ = c.Write(append(binary.BigEndian.AppendUint32(frame, stream), payload...))
}

// request sends a head. The fields are names and values in turn, each shorter than 127 bytes.
func (c *frameClient) request(stream uint32, flags byte, method, path string, fields ...string) {
	fields = append([]string{":method", method, ":scheme", "https", ":authority", "h", ":path", path}, fields...)
	var block []byte
	for i, text := range fields {
		if i%2 == 0 {
			block = append(block, 0) // a literal field with a new name
		}
		block = append(append(block, byte(len(text))), text...)
	}
	c.send(frameHeaders, flags, stream, block)
}

func (c *frameClient) get(stream uint32, path string, fields ...string) {
	c.request(stream, flagEndHeaders|flagEndStream, http.MethodGet, path, fields...)
}

// await returns the payload of the next frame of this kind and stream.
func (c *frameClient) await(kind byte, stream uint32) string {
	c.t.Helper()
	for {
		var header [frameHeaderBytes]byte
		if _, err := io.ReadFull(c, header[:]); err != nil {
			c.t.Fatalf("no frame of type %d on stream %d: %v", kind, stream, err)
		}
		payload := make([]byte, int(header[0])<<16|int(header[1])<<8|int(header[2]))
		if _, err := io.ReadFull(c, payload); err != nil {
			c.t.Fatal(err)
		}
		if header[3] == kind && binary.BigEndian.Uint32(header[5:]) == stream {
			return string(payload)
		}
	}
}
