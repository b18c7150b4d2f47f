// Package testrun has the common parts of the programs that test kvorum: the output directory of a
// run, durations as text, and the root of the module from which they build the node.
package testrun

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Root returns the root directory of the module that contains the working directory.
func Root() (string, error) {
	directory, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("working directory: %w", err)
	}
	for at := directory; ; at = filepath.Dir(at) {
		b, err := os.ReadFile(filepath.Join(at, "go.mod"))
		if err == nil && bytes.HasPrefix(b, []byte("module github.com/kvorum/kvorum\n")) {
			return at, nil
		}
		if at == filepath.Dir(at) {
			return "", fmt.Errorf("%s is not in a checkout of kvorum, from which the node is built", directory)
		}
	}
}

// Duration is encoded as text in Go's format, such as 1.5s.
type Duration time.Duration

// String returns the duration in Go's format.
func (d Duration) String() string { return time.Duration(d).String() }

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := wire.ParseDuration(string(b))
	if err != nil {
		return fmt.Errorf("duration: %w", err)
	}
	*d = Duration(v)
	return nil
}
