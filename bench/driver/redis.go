package driver

import (
	"bufio"
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/bench/load"
)

// Redis opens clients that send puts as MSET. They do not support gets.
func Redis(target Target, clients int) (*Pool, error) {
	return socketPool(target, clients, func(s *sockets) load.Client { return redisClient{s} }), nil
}

type redisClient struct{ *sockets }

func (c redisClient) Put(ctx context.Context, pairs []load.Pair) error {
	c.request = fmt.Appendf(c.request[:0], "*%d\r\n$4\r\nMSET\r\n", 1+2*len(pairs))
	for _, p := range pairs {
		c.request = fmt.Appendf(c.request, "$%d\r\n%s\r\n$%d\r\n%s\r\n", len(p.Key), p.Key, len(p.Value), p.Value)
	}
	return c.exchange(ctx, pairs[0].Key, func(from *bufio.Reader) error {
		line, err := from.ReadSlice('\n')
		if err == nil && string(line) != "+OK\r\n" {
			return fmt.Errorf("reply %q", line)
		}
		return err
	})
}

func (redisClient) Get(context.Context, []byte) ([]byte, error) { return nil, errors.ErrUnsupported }
