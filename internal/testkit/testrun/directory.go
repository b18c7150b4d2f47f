package testrun

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	lin "github.com/kvorum/kvorum/linearizability"
)

// MayBeNew returns the error with which NewDirectory would refuse the directory, without changing
// anything.
func MayBeNew(path, mark string) error {
	list, err := os.ReadDir(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("directory for the run: %w", err)
	case len(list) > 0:
		file, err := os.Open(filepath.Join(path, mark))
		if err != nil {
			return fmt.Errorf("%s exists and is no directory of an earlier run: name another with --out", path)
		}
		defer file.Close()
		lock := syscall.Flock_t{Type: syscall.F_WRLCK}
		if err := syscall.FcntlFlock(file.Fd(), syscall.F_GETLK, &lock); err == nil && lock.Type != syscall.F_UNLCK {
			return fmt.Errorf("a run is under way in %s, of process %d: name another directory with --out",
				path, lock.Pid)
		}
	}
	return nil
}

// hold locks the mark file of a directory until the process ends, so that no other process takes
// the run for a finished one and replaces it. The lock (fcntl) belongs to the process, so a second
// run in the same process may replace the directory. The descriptor stays open on purpose, because
// closing it would release the lock.
func hold(path, mark string) error {
	fd, err := syscall.Open(filepath.Join(path, mark), syscall.O_RDWR|syscall.O_CREAT|syscall.O_CLOEXEC, 0o644)
	if err != nil {
		return fmt.Errorf("make %s: %w", mark, err)
	}
	if err := syscall.FcntlFlock(uintptr(fd), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}); err != nil {
		return errors.Join(fmt.Errorf("lock %s: %w", mark, err), syscall.Close(fd))
	}
	return nil
}

// NewDirectory creates the directory of a run. If the directory contains the file mark, it is from
// an earlier run of the same program, and is replaced. NewDirectory refuses any other directory
// that is not empty, and a directory that a running process uses.
func NewDirectory(path, mark string) error {
	if err := MayBeNew(path, mark); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(path, mark)); err == nil {
		// Only the directory of an earlier run is removed. An empty directory is reused.
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("replace the directory of an earlier run: %w", err)
		}
	}
	return take(path, mark)
}

// KeepDirectory is like NewDirectory, but keeps the files of an earlier run.
func KeepDirectory(path, mark string) error {
	if err := MayBeNew(path, mark); err != nil {
		return err
	}
	return take(path, mark)
}

func take(path, mark string) error {
	if err := os.MkdirAll(path, 0o755); err != nil {
		return fmt.Errorf("directory for the run: %w", err)
	}
	if err := hold(path, mark); err != nil {
		return fmt.Errorf("directory for the run: %w", err)
	}
	return nil
}

// WriteFile creates a file and writes it through a buffer.
func WriteFile(name string, write func(io.Writer) error) error {
	file, err := os.Create(name)
	if err != nil {
		return fmt.Errorf("write %s: %w", filepath.Base(name), err)
	}
	b := bufio.NewWriter(file)
	if err := errors.Join(write(b), b.Flush(), file.Close()); err != nil {
		return fmt.Errorf("write %s: %w", filepath.Base(name), err)
	}
	return nil
}

// WriteHistory writes operations and annotations in the format that lincheck reads.
func WriteHistory(w io.Writer, h lin.History) error {
	history := lin.NewWriter(w)
	for _, o := range h.Operations {
		if err := history.Write(o); err != nil {
			return err
		}
	}
	for _, a := range h.Annotations {
		if err := history.Annotate(a); err != nil {
			return err
		}
	}
	return history.Flush()
}
