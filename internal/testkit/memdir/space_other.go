//go:build !linux

package memdir

func writableBytes(string) uint64 { return 0 }
