//go:build !linux && !wasip1

package network

import "time"

// limitUnacknowledged leaves it to the kernel how long data may stay unacknowledged.
func limitUnacknowledged(time.Duration) control { return nil }
