package workload

import (
	"context"
	"fmt"
	"net"
	"slices"
)

type dialFunc = func(ctx context.Context, address string) (net.Conn, error)

// DialOnly restricts dial to the given endpoints. A client that tests these endpoints must not fall
// back to other nodes that it has learnt from the cluster.
func DialOnly(dial dialFunc, endpoints ...string) dialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		if !slices.ContainsFunc(endpoints, func(endpoint string) bool { return hostOf(endpoint) == address }) {
			return nil, fmt.Errorf("workload: %s is not an endpoint of this client", address)
		}
		return dial(ctx, address)
	}
}
