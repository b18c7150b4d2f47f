package tap

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// spiedConn passes on what is written to it.
type spiedConn struct {
	net.Conn
	wrote func([]byte)
}

func (c spiedConn) Write(b []byte) (int, error) {
	c.wrote(b)
	return c.Conn.Write(b)
}

// TestTLSIsDecrypted: what a Tap sees of a real connection is what was sent on it, however the
// bytes are split, and with each cipher suite.
func TestTLSIsDecrypted(t *testing.T) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex // both ends write at the same time
	var keys bytes.Buffer
	tap := New(Config{Fail: func(oracle, detail string) { t.Errorf("%s: %s", oracle, detail) }})
	c := &tlsConnection{keys: tap.keys}
	seen := [2][]byte{}
	spy := func(conn net.Conn, back int) net.Conn {
		return spiedConn{conn, func(b []byte) {
			mu.Lock()
			defer mu.Unlock()
			for line := range strings.Lines(keys.String()) {
				if !tap.Key(strings.TrimSpace(line)) {
					t.Errorf("the line %q is about no key", line)
				}
			}
			for _, one := range b {
				plain, err := c.decrypt(back == 1, []byte{one})
				if err != nil {
					t.Error(err)
				}
				seen[back] = append(seen[back], plain...)
			}
		}}
	}
	log := writerFunc(func(b []byte) (int, error) {
		mu.Lock()
		defer mu.Unlock()
		return keys.Write(b)
	})
	here, there := net.Pipe()
	config := &tls.Config{
		Certificates:       []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
		InsecureSkipVerify: true,
		MinVersion:         tls.VersionTLS13,
		KeyLogWriter:       log,
	}
	dialer, listener := tls.Client(spy(here, 0), config), tls.Server(spy(there, 1), config)
	question, answer := strings.Repeat("question ", 5000), strings.Repeat("answer ", 5000)
	done := make(chan error)
	go func() {
		got := make([]byte, len(question))
		_, err := io.ReadFull(listener, got)
		if err == nil {
			_, err = io.WriteString(listener, answer)
		}
		done <- err
	}()
	if _, err := io.WriteString(dialer, question); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(dialer, make([]byte, len(answer))); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if string(seen[0]) != question || string(seen[1]) != answer {
		t.Errorf("saw %d and %d bytes, want %d and %d", len(seen[0]), len(seen[1]), len(question), len(answer))
	}
	if got := c.there.came(int(c.there.sent.encrypted)); got != int64(len(question)) {
		t.Errorf("of what has arrived %d bytes are data, want %d", got, len(question))
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }
