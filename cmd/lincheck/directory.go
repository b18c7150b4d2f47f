package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/linearizability"
)

// reportMarker is a file that marks a directory as one that lincheck wrote.
const reportMarker = ".lincheck"

// reportFiles returns the names of all files that a report can have.
func reportFiles() []string { return append(linearizability.ReportFiles(), traceviewer.File) }

// checkReportDirectory returns an error for a directory with files that lincheck did not write. In
// the directory of an earlier report the files of the report are replaced, and other files are
// kept.
func checkReportDirectory(dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist) || (err == nil && len(entries) == 0):
		return nil
	case err != nil:
		return fmt.Errorf("report: %w", err)
	}
	if marker, err := os.Lstat(filepath.Join(dir, reportMarker)); err != nil || !marker.Mode().IsRegular() {
		return fmt.Errorf("report: %s has a file %s, which lincheck did not write: give --report a directory that is "+
			"new, empty or from an earlier report", dir, entries[0].Name())
	}
	for _, name := range reportFiles() {
		if file, err := os.Lstat(filepath.Join(dir, name)); err == nil && !file.Mode().IsRegular() {
			return fmt.Errorf(
				"report: %s in %s is not a regular file, so lincheck did not write it: give --report another directory",
				name, dir)
		}
	}
	return nil
}

// makeReportDirectory creates the directory and a file in it, to find out early whether that is
// possible.
func makeReportDirectory(dir string) error {
	if err := checkReportDirectory(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("report: %w", err)
	}
	err := os.WriteFile(filepath.Join(dir, reportMarker), []byte("lincheck writes its report here\n"), 0o644)
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}
	return nil
}

// emptyReportDirectory creates the directory, and removes the files of an earlier report.
func emptyReportDirectory(dir string) error {
	if err := makeReportDirectory(dir); err != nil {
		return err
	}
	for _, name := range reportFiles() { // an earlier report may have more files
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("report: %w", err)
		}
	}
	return nil
}
