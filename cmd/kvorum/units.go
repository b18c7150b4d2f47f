package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
)

// byteSize is a number of bytes that reads and prints as 512MiB, 2GiB, 100MB or 4096.
type byteSize uint64

// UnmarshalText reads a size.
func (b *byteSize) UnmarshalText(text []byte) error {
	if _, err := strconv.ParseFloat(string(text), 64); err == nil {
		if _, err := wholeNumber(string(text), 64); err != nil {
			return err // the error says how to write this number
		}
	}
	// ParseBytes ignores commas, so it would take 1,5GB for 15GB.
	n, err := humanize.ParseBytes(string(text))
	if err != nil || n > 1<<62 || strings.ContainsAny(string(text), ".,") {
		return errors.New("want a number of bytes such as 4096, 512MiB or 2GB")
	}
	*b = byteSize(n)
	return nil
}

// String prints a rounded size as one word.
func (b byteSize) String() string { return strings.ReplaceAll(humanize.IBytes(uint64(b)), " ", "") }

// counted returns a number with its noun, such as 1 shard or 2 shards. The default plural is the
// singular with an s.
func counted[N int | int64 | uint64](n N, singular string, plural ...string) string {
	switch {
	case n == 1:
		return "1 " + singular
	case len(plural) > 0:
		return fmt.Sprint(n, " ", plural[0])
	}
	return fmt.Sprint(n, " ", singular, "s")
}
