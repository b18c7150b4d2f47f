package driver

import (
	"context"
	"runtime"

	"github.com/kvorum/kvorum/bench/load"
)

// packsInFlight is the same as in kvorum's Go client.
const packsInFlight = 2

// Packing is the least that a shared client must do: it sends the puts that wait as one batch. It
// has no deadlines and no retries. All keys must have the same leader.
func Packing(target Target, clients int) (*Pool, error) {
	senders, _ := HTTP(target, packsInFlight) // these never fail
	pool, _ := HTTP(target, clients)
	waiting := make(packQueue, clients)
	for _, sender := range senders.Clients {
		go waiting.sendThrough(sender)
	}
	for i, reader := range pool.Clients {
		pool.Clients[i] = &packingClient{Client: reader, waiting: waiting, result: make(chan error, 1)}
	}
	pool.closers = append(append(pool.closers, senders.closers...), waiting)
	return pool, nil
}

// packingClient sends its gets alone.
type packingClient struct {
	load.Client
	waiting packQueue
	pairs   []load.Pair // of the put that waits
	result  chan error
}

func (c *packingClient) Put(_ context.Context, pairs []load.Pair) error {
	c.pairs = pairs
	c.waiting <- c
	return <-c.result
}

type packQueue chan *packingClient

func (q packQueue) Close() error {
	close(q)
	return nil
}

func (q packQueue) sendThrough(sender load.Client) {
	var pack []*packingClient
	var pairs []load.Pair
	for c := range q {
		pack, pairs = pack[:0], pairs[:0]
		for ; c != nil; c = q.next() {
			pack, pairs = append(pack, c), append(pairs, c.pairs...)
		}
		err := sender.Put(context.Background(), pairs)
		for _, c := range pack {
			c.result <- err
		}
	}
}

// next returns nil if no client waits, even after other goroutines could run.
func (q packQueue) next() *packingClient {
	if len(q) == 0 {
		runtime.Gosched()
	}
	select {
	case c := <-q:
		return c
	default:
		return nil
	}
}
