package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/node"
)

func TestSecurityFlagsReachTheConfiguration(t *testing.T) {
	secret := access.NewSecret()
	common := []string{"--data=/d", "--secret-file", writeTemporary(t, []byte(secret.String()))}
	for flags, want := range map[string]node.Security{
		"":                         {PublicHealth: true},
		"--public none":            {},
		"--public metrics":         {PublicMetrics: true},
		"--public all":             {PublicHealth: true, PublicMetrics: true},
		"--anonymous read":         {PublicHealth: true, Anonymous: wire.Permissions{Read: []string{""}}},
		"--anonymous write":        {PublicHealth: true, Anonymous: wire.Permissions{Write: []string{""}}},
		"--insecure":               {PublicHealth: true, Insecure: true, Anonymous: wire.Permissions{Admin: true}},
		"--tls-cert c --tls-key k": {PublicHealth: true, Certificate: "c", Key: "k"},
		"--peer-cert c --peer-key k --peer-ca a": {
			PublicHealth:    true,
			PeerCertificate: "c",
			PeerKey:         "k",
			PeerAuthority:   "a",
		},
	} {
		want.Secrets = []access.Secret{secret}
		config, err := parseServe(t, slices.Concat(common, strings.Fields(flags))...).config()
		if err != nil || !reflect.DeepEqual(config.Security, want) {
			t.Errorf("%q: got %+v, %v; want %+v", flags, config.Security, err, want)
		}
	}
}

// TestSecretCAPrintsTheAuthorityOfEachSecret: a file has two secrets while one is replaced.
func TestSecretCAPrintsTheAuthorityOfEachSecret(t *testing.T) {
	t.Parallel()
	old, next := access.NewSecret(), access.NewSecret()
	stdout, stderr, code := kvorum(t, "", "secret", "ca",
		writeTemporary(t, fmt.Appendln(nil, old.String()+"\n"+next.String())))
	roots := x509.NewCertPool()
	if code != exitOK || !roots.AppendCertsFromPEM([]byte(stdout)) || strings.Contains(stdout, "PRIVATE") {
		t.Fatalf("code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
	conn, _ := net.Pipe()
	defer conn.Close()
	for secret, want := range map[access.Secret]bool{old: true, next: true, access.NewSecret(): false} {
		signed, err := access.NewAuthority(secret).Sign(&tls.ClientHelloInfo{ServerName: "kv1", Conn: conn})
		if err != nil {
			t.Fatal(err)
		}
		certificate, err := x509.ParseCertificate(signed.Certificate[0])
		if err != nil {
			t.Fatal(err)
		}
		if _, err := certificate.Verify(x509.VerifyOptions{Roots: roots, DNSName: "kv1"}); (err == nil) != want {
			t.Errorf("the certificate of a node: got %v, want trusted %v", err, want)
		}
	}
}

func TestTokenListSaysWhatTokensAllow(t *testing.T) {
	t.Parallel()
	created := time.Date(2026, 3, 4, 12, 0, 0, 0, time.Local).Unix()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method != http.MethodGet || req.URL.Path != "/v1/tokens" {
			t.Errorf("got %s %s", req.Method, req.URL)
		}
		w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
		fmt.Fprintf(w, `{"tokens":[{"name":"app","id":"a1","read":[""],"write":["app:"],"created":%d},`+
			`{"name":"me","id":"b2","admin":true,"created":%[1]d}]}`, created)
	}))
	defer server.Close()
	const want = `NAME  ID  CREATED     MAY
app   a1  2026-03-04  read all keys, write app:*
me    b2  2026-03-04  do everything
`
	stdout, stderr, code := kvorum(t, "", "token", "list", "--endpoint", server.URL)
	if code != exitOK || stdout != want {
		t.Errorf("code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
}
