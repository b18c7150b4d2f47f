package access

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Secret is the secret that the nodes of a cluster share. Anyone who has it has full access.
type Secret [32]byte

// NewSecret generates a random secret.
func NewSecret() (s Secret) {
	for {
		_, _ = rand.Read(s[:]) // never fails
		if _, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), s.Derive(authorityPurpose)); err == nil {
			return s // the loop repeats for the one secret in 2^32 that yields no valid authority key
		}
	}
}

// String returns the secret as it is written in its file.
func (s Secret) String() string { return hex.EncodeToString(s[:]) }

// Derive returns 32 bytes for one purpose, by HKDF (RFC 5869). They reveal nothing about the secret
// or about what is derived for another purpose.
func (s Secret) Derive(purpose string) []byte {
	key, err := hkdf.Key(sha256.New, s[:], nil, "kvorum "+purpose, len(s))
	if err != nil {
		panic(err) // only for a key that is too long
	}
	return key
}

// maxSecrets limits the number of secrets in a file. Two are needed while a secret is being
// replaced.
const maxSecrets = 8

// ReadSecrets reads a file with one secret per line. A node uses the first secret itself, and also
// accepts the others, which allows a secret to be replaced without downtime. Empty lines and lines
// that begin with # are skipped.
func ReadSecrets(path string) ([]Secret, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: make one with 'kvorum secret new %s', and copy it to all nodes", err, path)
	}
	if err != nil {
		return nil, err
	}
	var secrets []Secret
	for number, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		bytes, err := hex.DecodeString(line)
		if err != nil || len(bytes) != len(Secret{}) {
			return nil, fmt.Errorf(
				"%s, line %d: a secret has 64 hexadecimal digits: make a file with 'kvorum secret new FILE'",
				path, number+1)
		}
		secrets = append(secrets, Secret(bytes))
	}
	if len(secrets) == 0 || len(secrets) > maxSecrets {
		return nil, fmt.Errorf("%s has %d secrets: want 1 to %d, each on its own line", path, len(secrets), maxSecrets)
	}
	return secrets, nil
}

// WriteSecret writes a new secret to a new file. The file appears atomically with its full content,
// even if other processes try to create it at the same time. If the file already exists, the error
// wraps os.ErrExist.
func WriteSecret(path string, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".secret-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = fmt.Fprintln(f, NewSecret())
	if err := errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Link(f.Name(), path)
}
