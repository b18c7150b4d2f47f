package access

import (
	"encoding/base64"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSecretFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	if err := WriteSecret(path, 0o600); err != nil {
		t.Fatal(err)
	}
	first, err := ReadSecrets(path)
	if err != nil || len(first) != 1 {
		t.Fatalf("read %d secrets, %v", len(first), err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file has mode %v, %v: others may read it", info.Mode(), err)
	}
	if WriteSecret(path, 0o600) == nil {
		t.Error("a file that is there was overwritten")
	}
	second := NewSecret()
	two := "# new\n" + second.String() + "\n\n  " + first[0].String() + "\r\n"
	if err := os.WriteFile(path, []byte(two), 0o600); err != nil {
		t.Fatal(err)
	}
	both, err := ReadSecrets(path)
	if err != nil || len(both) != 2 || both[0] != second || both[1] != first[0] {
		t.Errorf("two secrets are read as %v, %v", both, err)
	}
}

func TestSecretFileErrorsSayWhatToDo(t *testing.T) {
	for name, text := range map[string]string{
		"empty": "", "comment": "# none\n", "too short": "abcd", "no hexadecimal": strings.Repeat("x", 64),
		"too many": strings.Repeat(NewSecret().String()+"\n", maxSecrets+1),
	} {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadSecrets(path); err == nil || strings.Contains(err.Error(), "xxxx") {
			t.Errorf("%s: got %v, want an error without the content", name, err)
		}
	}
	_, err := ReadSecrets(filepath.Join(t.TempDir(), "none"))
	if err == nil || !strings.Contains(err.Error(), "kvorum secret new") {
		t.Errorf("no file: got %v", err)
	}
}

func TestDerivedBytesDifferByPurposeAndSecret(t *testing.T) {
	s := NewSecret()
	seen := map[string]bool{string(s[:]): true}
	for _, bytes := range [][]byte{s.Derive("a"), s.Derive("b"), NewSecret().Derive("a")} {
		if seen[string(bytes)] {
			t.Fatal("two derivations are the same")
		}
		seen[string(bytes)] = true
	}
	if first := s.Derive("a"); string(first) != string(s.Derive("a")) {
		t.Error("the same derivation differs")
	}
}

func TestTokenHasItsIDAndMatchesItsHash(t *testing.T) {
	id, token := NewToken()
	if TokenID(token) != id || IsOfCluster(token) || !Matches(token, HashToken(token)) ||
		Matches(token+"x", HashToken(token)) {
		t.Errorf("token %q with id %q", token, id)
	}
	admin := NewSecret().AdminToken()
	if !IsOfCluster(admin) || TokenID(admin) != clusterID {
		t.Errorf("token %q is not of the cluster", admin)
	}
	for _, no := range []string{"", "kvt_", "kvt_a", "kvt__b", "kvt_a_", "other_a_b"} {
		if id := TokenID(no); id != "" {
			t.Errorf("%q has the id %q", no, id)
		}
	}
}

func TestTokenOfRequest(t *testing.T) {
	basic := func(text string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(text)) }
	for header, want := range map[string]string{
		"Bearer kvt_a_b":    "kvt_a_b",
		"bearer  kvt_a_b":   "kvt_a_b",
		basic("me:kvt_a_b"): "kvt_a_b",
		basic(":kvt_a_b"):   "kvt_a_b",
		basic("kvt_a_b:"):   "kvt_a_b",
		basic("kvt_a_b"):    "kvt_a_b",
		"Basic %":           "",
		"Digest x":          "",
		"":                  "",
	} {
		if token, sent := TokenOf(http.Header{"Authorization": {header}}); token != want || !sent {
			t.Errorf("%q: got %q, %v, want %q", header, token, sent, want)
		}
	}
	if _, sent := TokenOf(http.Header{}); sent {
		t.Error("no header counts as one")
	}
	if token, sent := TokenOf(http.Header{"Authorization": {"Bearer a", "Bearer b"}}); token != "" || !sent {
		t.Errorf("two headers: got %q, %v", token, sent)
	}
}

// FuzzAuthorization: everybody may send this header.
func FuzzAuthorization(f *testing.F) {
	f.Add("Bearer kvt_a_b")
	f.Add("Basic OmEK")
	f.Fuzz(func(t *testing.T, header string) {
		token, sent := TokenOf(http.Header{"Authorization": {header}})
		if !sent || (TokenID(token) != "" && !strings.HasPrefix(token, tokenPrefix)) {
			t.Errorf("%q gives the token %q, %v", header, token, sent)
		}
	})
}
