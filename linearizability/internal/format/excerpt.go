package format

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"unicode/utf8"
)

// MaxShown limits how many bytes of one value, key or name are displayed. A value can be 3 MiB
// long.
const MaxShown = 64

// Quote puts a value in quotes. It shortens a long one to its first bytes, its length and a
// checksum, so that values with the same start still look different.
func Quote(s string) string {
	if len(s) <= MaxShown {
		return strconv.Quote(s)
	}
	return fmt.Sprintf("%q... (%d bytes, CRC-32 %08x)", Head(s, MaxShown/2), len(s), crc32.ChecksumIEEE([]byte(s)))
}

// Clip shortens s to the given number of bytes, and appends "..." if it removed anything.
func Clip(s string, most int) string {
	if len(s) <= most {
		return s
	}
	return Head(s, most) + "..."
}

// Head returns a prefix of s with at most the given number of bytes. It does not split a UTF-8
// character.
func Head(s string, most int) string {
	if len(s) <= most {
		return s
	}
	for most > 0 && !utf8.RuneStart(s[most]) {
		most--
	}
	return s[:most]
}
