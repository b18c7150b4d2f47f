package peer

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func TestConnectionEndsWhenTheNodeJoinsAnotherCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var memory memnet.Network
		l, err := memory.Listen(t.Context(), "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var id atomic.Value
		s := Serve(l, func() Identity { return Identity{Cluster: "c", ClusterID: id.Load().(string)} }, nil, nil)
		defer s.Close()
		for _, joined := range []string{"own", "other"} {
			id.Store("")
			out, _, err := (*Security)(nil).Dial(t.Context(), Identity{Cluster: "c", ClusterID: "own"}, API, Target{
				Address: l.Addr().String(),
				Dial:    memory.Dial,
			})
			if err != nil {
				t.Fatal(err)
			}
			in, err := s.API().Accept()
			if err != nil {
				t.Fatal(err)
			}
			id.Store(joined)
			go func() { _, _ = out.Write([]byte{1}) }()
			if _, err := in.Read(make([]byte, 1)); (err == nil) != (joined == "own") {
				t.Errorf("after joining the %s cluster: %v", joined, err)
			}
			_ = errors.Join(in.Close(), out.Close())
		}
	})
}
