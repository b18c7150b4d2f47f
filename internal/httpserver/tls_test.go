package httpserver

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/testcert"
)

func loadCertificate(t *testing.T) *access.Certificate {
	t.Helper()
	c := testcert.New(t, nil, time.Hour, "localhost")
	certificate, err := access.LoadCertificate(c.File, c.KeyFile, "")
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

func dialTLS(t *testing.T, address string) *tls.Conn {
	t.Helper()
	bare, err := network.Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	c := tls.Client(bare, &tls.Config{InsecureSkipVerify: true})
	if err := c.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestRequestsAreServedOverTLS(t *testing.T) {
	certificate := loadCertificate(t)
	address := serve(t, Options{
		Handler:     echo,
		Certificate: certificate.Get,
		Limiter:     NewConnectionLimiter(1000, nil, nil),
	})
	c := dialTLS(t, address)
	reader := bufio.NewReader(c)
	for _, body := range []string{"one", strings.Repeat("two", 100_000)} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://localhost/",
			strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if err := request.Write(c); err != nil {
			t.Fatal(err)
		}
		response, err := http.ReadResponse(reader, request)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(response.Body)
		if err != nil || string(got) != body {
			t.Errorf("got %d bytes, %v, want %d", len(got), err, len(body))
		}
	}
}

func TestPlainRequestToTLSPortIsExplained(t *testing.T) {
	certificate := loadCertificate(t)
	address := serve(t, Options{Handler: echo, Certificate: certificate.Get})
	c, err := network.Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := io.WriteString(c, health); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusBadRequest || !strings.Contains(string(body), "https://") {
		t.Errorf("got %s: %s", response.Status, body)
	}
}

// TestUnreadMessagesAreBounded: the beginning of a message of the handshake that is 64 KiB long is
// not kept in memory until its end comes.
func TestUnreadMessagesAreBounded(t *testing.T) {
	certificate := loadCertificate(t)
	here, there := net.Pipe()
	defer here.Close()
	done := make(chan error)
	go func() {
		_, err := newTLSConn(there, &tls.Config{GetCertificate: certificate.Get}).Read(make([]byte, 1))
		there.Close()
		done <- err
	}()
	record := append([]byte{22, 3, 1, 0x10, 0}, make([]byte, 0x1000)...)
	copy(record[5:], []byte{1, 0, 0xff, 0xff}) // a ClientHello
	taken := 0
	for {
		n, err := here.Write(record)
		if taken += n; err != nil {
			break
		}
		clear(record[5:9])
	}
	if err := <-done; !errors.Is(err, errUnread) || taken > maxUnread+len(record) {
		t.Errorf("the server has read %d bytes, and then: %v", taken, err)
	}
}
