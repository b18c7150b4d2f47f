package format

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// WriteReport writes the files of a report, by name, into a directory. It creates the directory.
func WriteReport(directory string, files map[string]func(io.Writer) error) error {
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return fmt.Errorf("report: %w", err)
	}
	for name, write := range files {
		var content bytes.Buffer
		if err := write(&content); err != nil {
			return fmt.Errorf("report: %s: %w", name, err)
		}
		if err := os.WriteFile(filepath.Join(directory, name), content.Bytes(), 0o644); err != nil {
			return fmt.Errorf("report: %w", err)
		}
	}
	return nil
}
