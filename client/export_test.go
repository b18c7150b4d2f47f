//go:build go1.25

package client

import "context"

// QueueAlways makes all calls wait in batches until SendQueued, as if requests were under way.
func (c *Client) QueueAlways() {
	table, e := c.routes.table.fresh(context.Background()), c.routes.endpoints[0]
	for _, shard := range table.Slots {
		for _, write := range []bool{false, true} {
			c.batcher.queues[queueKey{e.Scheme, e.Host, e.User, int(shard), write}] = &queue{underWay: queueDepth}
		}
	}
}

// SendQueued sends all batches whose calls wait, and returns their number.
func (c *Client) SendQueued() (batches int) {
	c.batcher.mu.Lock()
	defer c.batcher.mu.Unlock()
	for _, q := range c.batcher.queues {
		if q.open != nil {
			c.batcher.sendOpenBatch(q)
			batches++
		}
	}
	return batches
}
