package main

import (
	"io"
	"os"
	"syscall"
)

// crashOutput prevents a crashing process from hanging. The Go runtime writes the text of a panic
// directly to file descriptor 2. If that is a full pipe that nobody reads, the write never returns.
// The node would then neither serve nor exit, and no supervisor would restart it. So the log gets
// its own descriptor, and while the log is stuck, descriptor 2 points to /dev/null.
func crashOutput(stderr io.Writer) (log io.Writer, stuck func(bool)) {
	file, ok := stderr.(*os.File)
	if !ok || file != os.Stderr {
		return stderr, nil
	}
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return stderr, nil
	}
	own, err := syscall.Dup(syscall.Stderr)
	if err != nil {
		return stderr, nil
	}
	syscall.CloseOnExec(own)
	return os.NewFile(uintptr(own), "stderr"), func(is bool) {
		from := own
		if is {
			from = int(null.Fd())
		}
		_ = syscall.Dup3(from, syscall.Stderr, 0) // if this fails, descriptor 2 is unchanged
	}
}
