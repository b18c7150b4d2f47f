package driver

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/bench/load"
)

// Log sends puts to the bare Raft log: a length of 4 bytes, then keys and values.
func Log(target Target, clients int) (*Pool, error) {
	return socketPool(target, clients, func(s *sockets) load.Client { return writeOnly{s, appendRecord} }), nil
}

func appendRecord(to []byte, pairs []load.Pair) []byte {
	to = binary.BigEndian.AppendUint32(to, uint32(len(pairs)*(len(pairs[0].Key)+len(pairs[0].Value))))
	for _, p := range pairs {
		to = append(append(to, p.Key...), p.Value...)
	}
	return to
}

// HTTPLog sends puts as HTTP does, to a server that keeps no values.
func HTTPLog(target Target, clients int) (*Pool, error) {
	return socketPool(target, clients, func(s *sockets) load.Client { return httpWriteOnly{&httpClient{sockets: s}} }), nil
}

type httpWriteOnly struct{ *httpClient }

func (httpWriteOnly) Get(context.Context, []byte) ([]byte, error) { return nil, errors.ErrUnsupported }

// Redis sends puts as MSET.
func Redis(target Target, clients int) (*Pool, error) {
	return socketPool(target, clients, func(s *sockets) load.Client { return writeOnly{s, appendMSET} }), nil
}

func appendMSET(to []byte, pairs []load.Pair) []byte {
	to = fmt.Appendf(to, "*%d\r\n$4\r\nMSET\r\n", 1+2*len(pairs))
	for _, p := range pairs {
		to = fmt.Appendf(to, "$%d\r\n%s\r\n$%d\r\n%s\r\n", len(p.Key), p.Key, len(p.Value), p.Value)
	}
	return to
}

// writeOnly is a client of a server that answers with one line: +OK, or an error.
type writeOnly struct {
	*sockets
	encode func(to []byte, pairs []load.Pair) []byte
}

func (c writeOnly) Put(ctx context.Context, pairs []load.Pair) error {
	c.request = c.encode(c.request[:0], pairs)
	return c.exchange(ctx, pairs[0].Key, func(from *bufio.Reader) error {
		line, err := from.ReadSlice('\n')
		if err == nil && string(line) != "+OK\r\n" {
			return fmt.Errorf("reply %q", line)
		}
		return err
	})
}

func (writeOnly) Get(context.Context, []byte) ([]byte, error) { return nil, errors.ErrUnsupported }
