package peer

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/testcert"
)

// open connects without protection.
var open *Security

// exchangeBytes sends a word each way over a new connection of beta to alpha.
func exchangeBytes(t *testing.T, s testServer, dialer *Security) error {
	t.Helper()
	out, theirs, err := dialer.Dial(t.Context(), beta, Raft, target(s))
	if err != nil {
		return err
	}
	defer out.Close()
	if theirs != alpha {
		t.Errorf("met %s, want %s", theirs, alpha)
	}
	in, err := s.Listener(Raft).Accept()
	if err != nil {
		return err
	}
	defer in.Close()
	for _, way := range [][2]net.Conn{{out, in}, {in, out}} {
		if _, err := io.WriteString(way[0], "word"); err != nil {
			return err
		}
		got := make([]byte, 4)
		if _, err := io.ReadFull(way[1], got); err != nil || string(got) != "word" {
			t.Errorf("got %q, %v", got, err)
		}
	}
	return nil
}

// TestSecretsChangeWhileTheClusterRuns: nodes are restarted one by one, so those of each step meet
// those of the next one.
func TestSecretsChangeWhileTheClusterRuns(t *testing.T) {
	old, fresh := access.NewSecret(), access.NewSecret()
	steps := []*Security{
		nil,
		NewSecurity([]access.Secret{old}).Optional(),
		NewSecurity([]access.Secret{old}),
		NewSecurity([]access.Secret{old, fresh}),
		NewSecurity([]access.Secret{fresh, old}),
		NewSecurity([]access.Secret{fresh}),
	}
	for i := range steps[1:] {
		for _, pair := range [][2]int{{i, i + 1}, {i + 1, i}, {i, i}} {
			if err := exchangeBytes(t, serve(t, steps[pair[0]], nil), steps[pair[1]]); err != nil {
				t.Errorf("a node of step %d can't connect to one of step %d: %v", pair[1], pair[0], err)
			}
		}
	}
	for _, pair := range [][2]int{{0, 2}, {2, 0}, {2, 5}, {5, 2}, {1, 5}, {0, 5}} {
		if exchangeBytes(t, serve(t, steps[pair[0]], nil), steps[pair[1]]) == nil {
			t.Errorf("a node of step %d can connect to one of step %d", pair[1], pair[0])
		}
	}
}

func TestErrorsNameTheSecretFile(t *testing.T) {
	own, other := NewSecurity([]access.Secret{access.NewSecret()}), NewSecurity([]access.Secret{access.NewSecret()})
	for name, pair := range map[string][2]*Security{
		"no secret":      {nil, own},
		"another secret": {other, own},
		"only this one":  {own, nil},
	} {
		err := exchangeBytes(t, serve(t, pair[1], nil), pair[0])
		if err == nil || !strings.Contains(err.Error(), "--secret-file") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// TestStrangersLearnNothing looks at all that a node says to somebody without the secret.
func TestStrangersLearnNothing(t *testing.T) {
	s := serve(t, NewSecurity([]access.Secret{access.NewSecret()}), nil)
	for name, hello := range map[string]string{
		"plain hello": string(encodeFrame(typeHello, hello{kind: API, from: beta}.encode())),
		"HTTP":        "GET / HTTP/1.1\r\nHost: a\r\n\r\n",
	} {
		conn, err := network.Dial(t.Context(), s.port.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, hello); err != nil {
			t.Fatal(err)
		}
		said, _ := io.ReadAll(conn)
		if len(said) > 7 { // a TLS alert
			t.Errorf("%s: the node says %q", name, said)
		}
	}
	bare, err := network.Dial(t.Context(), s.port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer bare.Close()
	var seen tls.ConnectionState
	conn := tls.Client(bare, &tls.Config{
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			seen = state
			return nil
		},
	})
	if err := conn.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("the node speaks with somebody who has no certificate")
	}
	for _, text := range []string{alpha.Cluster, alpha.Node, alpha.Disk} {
		if strings.Contains(string(seen.PeerCertificates[0].Raw), text) {
			t.Errorf("the certificate contains %q", text)
		}
	}
}

// TestSilentStrangersKeepNoNodeOut: there are always more of them than handshakes may be under way.
func TestSilentStrangersKeepNoNodeOut(t *testing.T) {
	security := NewSecurity([]access.Secret{access.NewSecret()})
	s := serve(t, security, nil)
	for range 2 * maxHandshakes {
		conn, err := network.Dial(t.Context(), s.port.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	began := time.Now()
	if err := exchangeBytes(t, s, security); err != nil {
		t.Error(err)
	}
	if took := time.Since(began); took > handshakeTimeout/2 {
		t.Errorf("it took %s to connect", took)
	}
}

func TestUserCertificates(t *testing.T) {
	ca, other := testcert.New(t, nil, time.Hour), testcert.New(t, nil, time.Hour)
	one := testcert.New(t, ca, time.Hour)
	two := testcert.New(t, ca, time.Hour)
	foreign := testcert.New(t, other, time.Hour)
	own := func(c *testcert.Certificate, authority string) *Security {
		loaded, err := access.LoadCertificate(c.File, c.KeyFile, authority)
		if err != nil {
			t.Fatal(err)
		}
		return NewCertificateSecurity(loaded)
	}
	server := own(one, ca.File)
	if err := exchangeBytes(t, serve(t, server, nil), own(two, ca.File)); err != nil {
		t.Error(err)
	}
	if err := exchangeBytes(t, serve(t, server, nil), own(foreign, ca.File)); err == nil {
		t.Error("a certificate of another authority is accepted")
	}
	if err := exchangeBytes(t, serve(t, server, nil), own(two, other.File)); err == nil {
		t.Error("a server with a certificate of another authority is accepted")
	}
	if _, err := access.LoadCertificate(one.File, one.KeyFile, one.KeyFile); err == nil {
		t.Error("a key is accepted as an authority")
	}
	if err := exchangeBytes(t, serve(t, server, nil), nil); errors.Is(err, nil) {
		t.Error("a node without certificate is accepted")
	}
}

// TestLongHandshakeIsNotRead: what somebody without the secret sends takes little memory.
func TestLongHandshakeIsNotRead(t *testing.T) {
	here, there := net.Pipe()
	defer here.Close()
	done := make(chan error)
	go func() {
		_, err := NewSecurity([]access.Secret{access.NewSecret()}).accept(there)
		there.Close()
		done <- err
	}()
	record := append([]byte{22, 3, 1, 0x10, 0}, make([]byte, 0x1000)...)
	copy(record[5:], []byte{1, 0, 0xff, 0xff}) // a ClientHello of 64 KiB
	taken := 0
	for {
		n, err := here.Write(record)
		if taken += n; err != nil {
			break
		}
		clear(record[5:9])
	}
	if err := <-done; !errors.Is(err, errLongHandshake) || taken > maxHandshake+len(record) {
		t.Errorf("the node has read %d bytes, and then: %v", taken, err)
	}
}

// TestOlderTLSIsRefused: the other end has the right secret.
func TestOlderTLSIsRefused(t *testing.T) {
	secrets := []access.Secret{access.NewSecret()}
	current, older := NewSecurity(secrets), NewSecurity(secrets)
	older.config.MinVersion, older.config.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	if err := exchangeBytes(t, serve(t, older, nil), older); err != nil {
		t.Fatalf("both with TLS 1.2: %v", err)
	}
	if exchangeBytes(t, serve(t, current, nil), older) == nil {
		t.Error("a node accepts TLS 1.2")
	}
	if exchangeBytes(t, serve(t, older, nil), current) == nil {
		t.Error("a node dials with TLS 1.2")
	}
}
