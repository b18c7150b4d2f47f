package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// Disk is a small ext4 file system in a file. A test can fill and freeze it, which is not possible
// with a directory. It needs root, mkfs.ext4, losetup and fsfreeze. Another process, the cleaner,
// thaws and unmounts it if this process dies.
type Disk struct {
	Mount string // directory for data

	ballast      string
	cleaner      *exec.Cmd
	cleanerInput io.Closer // closing it starts the cleanup
}

// cleanerScript mounts $1 at $2, reports that, and cleans up when its input ends.
const cleanerScript = `mount -o loop "$1" "$2" && echo mounted && { read -r _; fsfreeze -u "$2" 2>/dev/null; ` +
	`umount "$2" || umount -l "$2"; }`

// NewDisk creates and mounts a file system of size bytes below dir. The error is an ErrNoDisk if
// that is not possible here.
func NewDisk(dir string, size int64) (*Disk, error) {
	if os.Geteuid() != 0 {
		return nil, fmt.Errorf("%w: mounting needs root", ErrNoDisk)
	}
	for _, tool := range []string{"mkfs.ext4", "mount", "fsfreeze"} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil, fmt.Errorf("%w: %w (packages e2fsprogs, mount, util-linux)", ErrNoDisk, err)
		}
	}
	image, mount := filepath.Join(dir, "disk.img"), filepath.Join(dir, "disk")
	err := errors.Join(os.MkdirAll(mount, 0o755), os.WriteFile(image, nil, 0o600), os.Truncate(image, size))
	if err != nil {
		return nil, err
	}
	if out, err := exec.Command("mkfs.ext4", "-q", "-m", "0", "-E", "nodiscard", image).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("mkfs.ext4: %w\n%s", err, out)
	}
	d := &Disk{Mount: mount, ballast: filepath.Join(mount, "ballast")}
	return d, d.mount(image)
}

// ErrNoDisk is returned if this host or user cannot mount file systems.
var ErrNoDisk = errors.New("no file system of our own")

func (d *Disk) mount(image string) error {
	d.cleaner = exec.Command("sh", "-c", cleanerScript, "cleaner", image, d.Mount)
	// Ctrl-C must not end the cleaner.
	d.cleaner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var problems strings.Builder
	d.cleaner.Stderr = &problems
	in, err := d.cleaner.StdinPipe()
	if err != nil {
		return err
	}
	out, err := d.cleaner.StdoutPipe()
	if err != nil {
		return err
	}
	if err := d.cleaner.Start(); err != nil {
		return err
	}
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "mounted\n" {
		_ = in.Close()
		_ = d.cleaner.Wait()
		return fmt.Errorf("%w: mount -o loop: %s", ErrNoDisk, problems.String())
	}
	d.cleanerInput = in
	return nil
}

// Fill uses up all free space on the disk.
func (d *Disk) Fill() error {
	f, err := os.OpenFile(d.ballast, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	for size := 1 << 20; size > 0; size /= 2 {
		for err == nil {
			_, err = f.Write(make([]byte, size))
		}
		if !errors.Is(err, syscall.ENOSPC) {
			return fmt.Errorf("fill %s: %w", d.Mount, err)
		}
		err = nil
	}
	return f.Sync()
}

// Free releases the space that Fill used up.
func (d *Disk) Free() error { return os.Remove(d.ballast) }

// Freeze makes every write and fsync on the disk wait until Thaw.
func (d *Disk) Freeze(ctx context.Context) error { return d.fsfreeze(ctx, "-f") }

// Thaw ends Freeze.
func (d *Disk) Thaw(ctx context.Context) error { return d.fsfreeze(ctx, "-u") }

func (d *Disk) fsfreeze(ctx context.Context, how string) error {
	if out, err := exec.CommandContext(ctx, "fsfreeze", how, d.Mount).CombinedOutput(); err != nil {
		return fmt.Errorf("fsfreeze %s %s: %w: %s", how, d.Mount, err, out)
	}
	return nil
}

// Close thaws and unmounts. Processes that use the disk should have ended before.
func (d *Disk) Close() error {
	return errors.Join(d.cleanerInput.Close(), d.cleaner.Wait())
}
