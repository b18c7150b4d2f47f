//go:build !linux

package journal

import "os"

// directFlags is 0, so every write is followed by File.Sync. On macOS, File.Sync flushes the disk's
// cache, whereas O_DSYNC does not.
const directFlags = 0

func prepareCache(*os.File) {}

func syncData(f *os.File) error { return f.Sync() }
