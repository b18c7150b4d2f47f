package client

import "context"

// QueueAlways makes all calls wait in packs until SendQueued, as if requests were under way.
func (c *Client) QueueAlways() {
	table, e := c.freshTable(context.Background()), c.endpoints[0]
	for _, shard := range table.Slots {
		for _, write := range []bool{false, true} {
			c.packer.queues[queueKey{e.Scheme, e.Host, e.User, int(shard), write}] = &queue{underWay: queueDepth}
		}
	}
}

// SendQueued sends all packs whose calls wait, and returns their number.
func (c *Client) SendQueued() (packs int) {
	c.packer.mu.Lock()
	defer c.packer.mu.Unlock()
	for _, q := range c.packer.queues {
		if q.open != nil {
			c.sendOpenPack(q)
			packs++
		}
	}
	return packs
}
