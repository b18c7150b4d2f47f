//go:build unix

package node

import (
	"bufio"
	"bytes"
	"errors"
	"net"
	"runtime/debug"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// collectAsServe sets the garbage collector as kvorum serve does, for one benchmark.
func collectAsServe(b *testing.B) {
	percent, limit := debug.SetGCPercent(100), debug.SetMemoryLimit(-1)
	b.Cleanup(func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	})
	TuneCollector(b.Context())
}

// cpuTime is what this process has used so far, the client's side of the benchmark included.
func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// rawCall fails if the request is refused: refusals would be measured as fast operations.
func rawCall(conn net.Conn, reader *bufio.Reader, request []byte) (refusal error) {
	if _, err := conn.Write(request); err != nil {
		return err
	}
	length := 0
	for {
		line, err := reader.ReadSlice('\n')
		if err != nil {
			return err
		}
		if len(line) == 2 {
			break
		}
		if status, ok := bytes.CutPrefix(line, []byte("HTTP/1.1 ")); ok && status[0] != '2' {
			refusal = errors.New(string(status))
		}
		if rest, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			if length, err = strconv.Atoi(string(bytes.TrimSpace(rest))); err != nil {
				return err
			}
		}
	}
	_, err := reader.Discard(length)
	return errors.Join(refusal, err)
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
