package node_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// How a stranger sends its bytes.
const (
	toPlainAPI        = iota
	toAPIInsideTLS    // after a correct handshake
	toAPIBeforeTLS    // in place of a handshake
	toPeerPort        // in place of a handshake
	asPeerCertificate // in a handshake that is otherwise correct
	toMixedPeerPort   // of a node that accepts connections without TLS, too
	strangerWays
)

const hiddenValue = "a value that no stranger may see"

// FuzzStranger sends bytes to the ports of a node, without a token and without the secret. Nothing
// may panic or hang, only public calls may succeed, and the peer port may not tell any name.
func FuzzStranger(f *testing.F) {
	addStrangerSeeds(f)
	n := newExposedNode(f)
	f.Fuzz(func(t *testing.T, way, piece byte, sent []byte) {
		way %= strangerWays
		reply, err := n.send(way, int(piece), bytes.ReplaceAll(sent, []byte("$ID"), []byte(n.tokenID)))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the node keeps the connection after its end; it said %q", reply)
		}
		if bytes.Contains(reply, []byte(hiddenValue)) ||
			(way == toPeerPort && bytes.Contains(reply, []byte(exposedName))) ||
			(way == asPeerCertificate && len(reply) > 0) {
			t.Errorf("the node says %q", reply)
		}
		if text := n.errors.String(); text != "" {
			t.Errorf("the log says %s", text)
		}
	})
}

// peerHello asks for the API between nodes, in the name of cluster c.
const peerHello = "kvrm\x02\x01\x00\x10\x02\x01c\x00\x00\x00\x00\x01x\x00\x00\x00\x00\x00\x00\x00"

func addStrangerSeeds(f *testing.F) {
	for _, call := range permissionsTable {
		request, err := http.NewRequest(call.method, "http://localhost"+call.path, strings.NewReader(call.body))
		var text bytes.Buffer
		if err != nil || request.Write(&text) != nil {
			f.Fatalf("%+v is no request", call)
		}
		f.Add(byte(toPlainAPI), byte(0), text.Bytes())
	}
	for _, header := range []string{
		"Authorization: Bearer kvt_$ID_guess",
		"Authorization: Bearer kvt_cluster_00",
		"Authorization: Basic Omt2dF9hX2I=",
		"Cookie: a=b",
		"Origin: http://localhost\r\nSec-Fetch-Site: cross-site",
		"Content-Type: multipart/form-data; a=b\r\nContent-Encoding: identity",
		"If-Match: \"1\"\r\nIdempotency-Key: a\r\nX-Request-Id: a",
		"Expect: 100-continue",
	} {
		text := "\r\nGET /v1/kv/app:1 HTTP/1.1\r\nHost: localhost\r\n" + header + "\r\n\r\n" +
			"PUT /v1/kv/%41?ttl=1m HTTP/1.1\r\nHost: [::1]:80\r\n" + header +
			"\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n"
		f.Add(byte(toPlainAPI), byte(7), []byte(text))
		f.Add(byte(toAPIInsideTLS), byte(0), []byte(text))
	}
	key := strangerKey()
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(byte(asPeerCertificate), byte(0), certificate)
	for _, way := range []byte{toPlainAPI, toAPIBeforeTLS, toPeerPort, toMixedPeerPort} {
		for _, sent := range [][]byte{clientHello(), []byte(peerHello), []byte("OPTIONS * HTTP/1.0\r\n\r\n")} {
			f.Add(way, byte(0), sent)
		}
	}
}

func strangerKey() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)) }

func strangerTLS() *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, ServerName: "kv1", CurvePreferences: []tls.CurveID{tls.X25519}}
}

// clientHello is the first message of a TLS handshake.
func clientHello() []byte {
	client, server := net.Pipe()
	defer server.Close()
	go func() { _ = tls.Client(client, strangerTLS()).Handshake() }()
	hello := make([]byte, 4096)
	n, _ := server.Read(hello)
	return hello[:n]
}

const exposedName = "name-of-the-node"

// exposedNode is a node with a key and a token. Its ports for strangers need no sockets: a fuzzer
// would use up all port numbers.
type exposedNode struct {
	ports   [strangerWays]*pipeListener
	tokenID string
	errors  testcluster.Buffer // of the log
}

func newExposedNode(f *testing.F) *exposedNode {
	secret := access.NewSecret()
	c := newCluster(f, testcluster.Options{
		Nodes:  1,
		Config: node.Config{Security: node.Security{Secrets: []access.Secret{secret}, PublicHealth: true}},
	})
	token, err := c.client.CreateToken(f.Context(), "root", wire.Permissions{Admin: true})
	if err != nil {
		f.Fatal(err)
	}
	eventuallyStatus(c, http.StatusOK, "PUT", "/v1/kv/app:1", hiddenValue, token.Secret)
	e, n := &exposedNode{tokenID: token.ID}, c.Node("n1")
	cfg := n.EffectiveConfig()
	cfg.Logger = slog.New(slog.NewTextHandler(&e.errors, &slog.HandlerOptions{Level: slog.LevelError}))
	sign := access.NewAuthority(secret).Sign
	for way, certificate := range map[int]node.CertificateFunc{
		toPlainAPI:     nil,
		toAPIInsideTLS: sign,
		toAPIBeforeTLS: sign,
	} {
		e.ports[way] = newPipeListener()
		server := node.NewServer(onlyPublicCalls(n.Stack().API, cfg.Logger), cfg, cfg.Connections, certificate)
		go func() { _ = server.Serve(e.ports[way]) }()
		f.Cleanup(func() { server.Close() })
	}
	for way, security := range map[int]*peer.Security{
		toPeerPort:        n.PeerSecurity(),
		asPeerCertificate: n.PeerSecurity(),
		toMixedPeerPort:   n.PeerSecurity().Optional(),
	} {
		e.ports[way] = newPipeListener()
		server := peer.Serve(e.ports[way],
			func() peer.Identity { return peer.Identity{Cluster: "c", Node: exposedName} }, security, cfg.Logger)
		go func() { _ = http.Serve(server.API(), http.NotFoundHandler()) }()
		f.Cleanup(func() { server.Close() })
	}
	return e
}

// eventuallyStatus repeats a call until it gets a status.
func eventuallyStatus(c *cluster, want int, method, path, body, token string) {
	c.t.Helper()
	c.eventually(method+" "+path, func(wire.PlacementPlan) bool {
		status, _ := c.call(method, path, body, token)
		return status == want
	})
}

// onlyPublicCalls logs an error if a call that needs a permission is not refused.
func onlyPublicCalls(next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		next.ServeHTTP(w, req)
		public := req.Method == http.MethodOptions || req.URL.Path == "/v1/openapi.yaml" ||
			strings.HasPrefix(req.URL.Path, "/v1/health/")
		// the files of the console, and the call that says that nobody is signed in
		public = public || req.URL.Path == "/console" || path.Dir(req.URL.Path) == "/console" ||
			(req.URL.Path == "/console/api/sign-in" && req.Method != http.MethodPost)
		if !public && w.Header().Get(wire.HeaderOutcome) != string(wire.NotApplied) {
			log.Error("a call without a token was not refused", "method", req.Method, "path", req.RequestURI)
		}
	})
}

// send writes the bytes, in pieces of this size unless it is 0, and returns all that the node says.
func (e *exposedNode) send(way byte, piece int, sent []byte) ([]byte, error) {
	bare := e.ports[way].dial()
	defer bare.Close()
	_ = bare.SetDeadline(time.Now().Add(time.Minute))
	conn, config := net.Conn(bare), strangerTLS()
	if way == asPeerCertificate {
		certificate := &tls.Certificate{Certificate: [][]byte{sent}, PrivateKey: strangerKey()}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return certificate, nil
		}
		sent = []byte(peerHello)
	}
	if way == asPeerCertificate || way == toAPIInsideTLS {
		conn = tls.Client(bare, config)
	}
	if piece == 0 {
		piece = len(sent)
	}
	go func() {
		defer bare.out.Close()
		for ; len(sent) > 0; sent = sent[min(piece, len(sent)):] {
			if _, err := conn.Write(sent[:min(piece, len(sent))]); err != nil {
				return
			}
		}
	}()
	return io.ReadAll(conn)
}

// pipeListener accepts connections that are in memory.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipeListener() *pipeListener {
	return &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *pipeListener) dial() pipeConn {
	serverIn, clientOut := net.Pipe()
	clientIn, toClient := net.Pipe()
	fromServer, serverOut := net.Pipe()
	go func() { // a buffer, as a socket has: in a TLS handshake both ends may write at once
		_, _ = io.Copy(toClient, fromServer)
		_ = errors.Join(toClient.Close(), fromServer.Close())
	}()
	l.conns <- pipeConn{serverIn, serverOut}
	return pipeConn{clientIn, clientOut}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}
func (l *pipeListener) Addr() net.Addr { return pipeConn{}.LocalAddr() }

// pipeConn has a pipe for each direction, so that one can be closed alone.
type pipeConn struct {
	net.Conn
	out net.Conn
}

func (c pipeConn) Write(p []byte) (int, error) { return c.out.Write(p) }
func (c pipeConn) Close() error                { return errors.Join(c.Conn.Close(), c.out.Close()) }
func (c pipeConn) LocalAddr() net.Addr         { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
func (c pipeConn) RemoteAddr() net.Addr        { return c.LocalAddr() }

// SetDeadline ignores that the other end has stopped sending, as a socket does.
func (c pipeConn) SetDeadline(t time.Time) error {
	_ = c.Conn.SetDeadline(t)
	return nil
}
