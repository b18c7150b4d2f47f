package driver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/kvorum/kvorum/bench/load"
)

// grpcWindowBytes is the flow-control window. A fixed size avoids the pings with which gRPC would
// adapt the window.
const grpcWindowBytes = 16 << 20

// GRPC returns an Open for clients that call etcd's gRPC service directly, without clientv3's
// retries and without deadlines, which cost CPU time on both ends. The clients share the given
// number of connections to the first address. For a Random target, they share that number of
// connections to each address.
func GRPC(connections int) Open {
	return func(target Target, clients int) (*Pool, error) {
		pool, addresses := &Pool{}, target.Addresses[:1]
		if target.Random {
			addresses = target.Addresses
		}
		connections := connections * len(addresses)
		for i := range min(connections, clients) {
			c, err := grpc.NewClient("passthrough:///"+addresses[i%len(addresses)],
				grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(), grpc.WithDisableRetry(),
				grpc.WithStaticStreamWindowSize(grpcWindowBytes), grpc.WithStaticConnWindowSize(grpcWindowBytes))
			if err != nil {
				pool.Close()
				return nil, err
			}
			pool.Clients, pool.closers = append(pool.Clients, grpcClient{pb.NewKVClient(c)}), append(pool.closers, c)
		}
		for i := connections; i < clients; i++ {
			pool.Clients = append(pool.Clients, pool.Clients[i%connections])
		}
		return pool, nil
	}
}

type grpcClient struct{ kv pb.KVClient }

func (c grpcClient) Put(ctx context.Context, pairs []load.Pair) error {
	if len(pairs) == 1 {
		reply, err := c.kv.Put(ctx, &pb.PutRequest{Key: pairs[0].Key, Value: pairs[0].Value})
		if err != nil {
			return etcdError(err)
		}
		return checkRevision(reply.GetHeader().GetRevision())
	}
	puts := make([]*pb.RequestOp, len(pairs))
	for i, p := range pairs {
		puts[i] = &pb.RequestOp{
			Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: p.Key, Value: p.Value}},
		}
	}
	reply, err := c.kv.Txn(ctx, &pb.TxnRequest{Success: puts})
	if err != nil {
		return etcdError(err)
	}
	if !reply.Succeeded || len(reply.Responses) != len(pairs) {
		return fmt.Errorf("%w: %d results for %d puts", load.ErrWrong, len(reply.Responses), len(pairs))
	}
	return nil
}

func (c grpcClient) Get(ctx context.Context, key []byte) ([]byte, error) {
	return onlyValue(c.kv.Range(ctx, &pb.RangeRequest{Key: key}))
}

func onlyValue(reply *pb.RangeResponse, err error) ([]byte, error) {
	if err != nil {
		return nil, etcdError(err)
	}
	if len(reply.Kvs) != 1 {
		return nil, fmt.Errorf("%w: %d values for one key", load.ErrWrong, len(reply.Kvs))
	}
	return reply.Kvs[0].Value, nil
}

func etcdError(err error) error {
	if errors.Is(rpctypes.Error(err), rpctypes.ErrTooManyRequests) {
		return load.ErrRefused
	}
	return err
}

// EtcdLibrary lets all clients share one clientv3 with its default settings. It does not support
// batches.
func EtcdLibrary(target Target, clients int) (*Pool, error) {
	shared, err := clientv3.New(clientv3.Config{Endpoints: target.Addresses[:1], Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	return &Pool{slices.Repeat([]load.Client{etcdLibrary{shared}}, clients), []io.Closer{shared}}, nil
}

type etcdLibrary struct{ shared *clientv3.Client }

func (c etcdLibrary) Put(ctx context.Context, pairs []load.Pair) error {
	if len(pairs) != 1 {
		return errors.ErrUnsupported
	}
	reply, err := c.shared.Put(ctx, string(pairs[0].Key), string(pairs[0].Value))
	if err != nil {
		return etcdError(err)
	}
	return checkRevision(reply.Header.GetRevision())
}

func (c etcdLibrary) Get(ctx context.Context, key []byte) ([]byte, error) {
	reply, err := c.shared.Get(ctx, string(key))
	return onlyValue((*pb.RangeResponse)(reply), err)
}
