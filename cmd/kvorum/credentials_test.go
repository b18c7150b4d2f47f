package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/testcert"
)

// TestCredentialsReachTheServer reads from a server that wants a client certificate. The value is
// what that server has received.
func TestCredentialsReachTheServer(t *testing.T) {
	certificate, key, authority := newClientCertificate(t)
	otherCertificate, otherKey, _ := newClientCertificate(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
		w.Header().Set("Etag", `"1"`)
		fmt.Fprintf(w, "%s %q", req.Header.Get("Authorization"), req.Header["X-Proxy"])
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: authority}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	trust := []string{"--ca-cert", testcert.WritePEM(t, "CERTIFICATE", server.Certificate().Raw)}
	show := []string{"--client-cert", certificate, "--client-key", key}
	both := slices.Concat(trust, show)

	for name, test := range map[string]struct {
		token          string // in the environment
		args           []string
		stdout, stderr string // stderr is contained; if both are empty, any failure will do
	}{
		"no token":     {args: both, stdout: " []"},
		"KVORUM_TOKEN": {token: "kvt_a_b\n", args: both, stdout: "Bearer kvt_a_b []"},
		"file counts more": {
			token:  "kvt_a_b",
			args:   slices.Concat(both, []string{"--token-file", writeTemporary(t, []byte("kvt_c_d\n"))}),
			stdout: "Bearer kvt_c_d []",
		},
		"headers": {
			args:   slices.Concat(both, []string{"--header", "x-proxy: a,b", "--header", "X-Proxy:c:d"}),
			stdout: ` ["a,b" "c:d"]`,
		},
		"headers of a file": {
			args: slices.Concat(both, []string{
				"--config",
				writeTemporary(t, []byte(`header: ["X-Proxy: a,b", "X-Proxy: c"]`)),
			}),
			stdout: ` ["a,b" "c"]`,
		},
		"header, no colon": {args: slices.Concat(both, []string{"--header", "X-Proxy"}), stderr: "want NAME:VALUE"},
		"no authority":     {args: show, stderr: "unknown authority"},
		"other authority": {
			args:   slices.Concat(show, []string{"--ca-cert", certificate}),
			stderr: "unknown authority",
		},
		"key as authority": {
			args:   slices.Concat(show, []string{"--ca-cert", key}),
			stderr: "has no certificate in PEM format",
		},
		"no certificate": {args: trust},
		"other certificate": {
			args: slices.Concat(trust, []string{"--client-cert", otherCertificate, "--client-key", otherKey}),
		},
		"key does not match": {
			args:   slices.Concat(trust, []string{"--client-cert", certificate, "--client-key", otherKey}),
			stderr: "--client-cert",
		},
		"no key": {args: slices.Concat(trust, show[:2]), stderr: "belong together"},
	} {
		t.Setenv("KVORUM_TOKEN", test.token)
		stdout, stderr, code := kvorum(t, "", append([]string{
			"get", "k", "--attempts", "1", "--endpoint", server.URL,
		}, test.args...)...)
		if stdout != test.stdout || !strings.Contains(stderr, test.stderr) || (code == exitOK) != (test.stdout != "") {
			t.Errorf("%s: code %d, stdout %q, stderr %q", name, code, stdout, stderr)
		}
	}
}

func TestTokenOfTheEnvironmentIsNotSentInPlainText(t *testing.T) {
	t.Setenv("KVORUM_TOKEN", "kvt_a_b")
	_, stderr, code := kvorum(t, "", "get", "k", "--endpoint", "kv1.invalid:8080")
	if code == exitOK || !strings.Contains(stderr, "not sent over plain HTTP") {
		t.Errorf("code %d, stderr %q", code, stderr)
	}
}

func TestPrefixesOfATokenKeepCommasAndSpaces(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body) // is compared
		if want := `{"name":"app","read":["user "],"write":["a,b:","c"]}`; strings.TrimSpace(string(body)) != want {
			t.Errorf("got %s, want %s", body, want)
		}
		w.Header().Set(wire.HeaderOutcome, string(wire.Applied))
		fmt.Fprint(w, `{"token":"kvt_a_b"}`)
	}))
	defer server.Close()
	_, stderr, code := kvorum(t, "", "token", "create", "app", "--read", "user ", "--write", "a,b:", "--write", "c",
		"--endpoint", server.URL)
	if code != exitOK {
		t.Errorf("code %d, stderr %q", code, stderr)
	}
}

// newClientCertificate returns the files of a certificate that has signed itself.
func newClientCertificate(t *testing.T) (certificateFile, keyFile string, authority *x509.CertPool) {
	c := testcert.New(t, nil, time.Hour)
	return c.File, c.KeyFile, c.Pool
}

func writeTemporary(t *testing.T, content []byte) (file string) {
	file = filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
