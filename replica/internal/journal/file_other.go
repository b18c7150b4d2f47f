//go:build !linux

package journal

import "os"

// On macOS O_DSYNC does not flush the cache of the disk. File.Sync does.
const directFlags = 0

func prepareCache(*os.File) {}

func syncData(f *os.File) error { return f.Sync() }
