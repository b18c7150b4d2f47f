package rpc

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// The retry rule relies on this: an error says whether the call may have arrived, and no call is
// sent twice, not even on a connection that was used before.
func TestErrorSaysWhetherCallWasSent(t *testing.T) { memnet.Test(t, testErrorSaysWhetherCallWasSent) }

func testErrorSaysWhetherCallWasSent(t *testing.T) {
	var memory memnet.Network
	l, _ := memory.Listen(t.Context(), "127.0.0.1:0")
	mute, _ := memory.Listen(t.Context(), "127.0.0.1:0")
	defer mute.Close()
	port := peer.Serve(l, func() peer.Identity { return peer.Identity{Cluster: "c", Node: "n"} }, nil, nil)
	defer port.Close()
	admin := &transferStub{}
	api := NewServer(ServerConfig{
		Routing: nodeClient{}, Manager: nodeClient{},
		RequestTimeout: time.Hour, MaxRequests: 9, Budget: budget.New(1 << 20), Registerer: prometheus.NewRegistry(),
	})
	api.Add(kv.Target{Shard: 1, Replica: replicaClient{}, Admin: admin})
	server := &http.Server{Handler: api}
	go server.Serve(port.API())
	defer server.Close()
	client := NewClient(ClientConfig{Self: peer.Identity{Cluster: "c", Node: "router"}, Dial: memory.Dial})
	defer client.Close()

	at := l.Addr().String()
	for _, c := range []struct {
		to       kv.Target
		fault    string
		want     wire.Code
		arrivals int32
	}{
		{client.Replica(1, "n", at), "", wire.CodeDraining, 1},
		{client.Replica(1, "n", at), "disconnects", wire.CodeUnknownOutcome, 1},
		{client.Replica(1, "n", at), "hangs", wire.CodeUnknownOutcome, 1},
		{client.Replica(2, "n", at), "", wire.CodeMisdirected, 0},
		{client.Replica(1, "another", at), "", wire.CodeUnreachable, 0},
		{client.Replica(1, "n", "127.0.0.1:1"), "", wire.CodeUnreachable, 0},
		{client.Replica(1, "n", "n.invalid:7080"), "", wire.CodeUnreachable, 0},
		{client.Replica(1, "n", mute.Addr().String()), "", wire.CodeUnreachable, 0},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		_, err := c.to.Admin.Transfer(ctx, c.fault)
		got, arrivals := wire.AsError(kv.FinalError(err)), admin.calls.Swap(0)
		if got.Code != c.want || arrivals != c.arrivals || (ctx.Err() != nil) != (c.fault == "hangs") {
			t.Errorf("%+v: arrived %d times: %v", c, arrivals, got)
		}
		if c.want == wire.CodeDraining && got.Leader != "next" {
			t.Errorf("the refusal has lost its leader: %+v", got)
		}
		cancel()
	}
}

type transferStub struct {
	kv.ReplicaAdmin
	calls atomic.Int32
}

func (s *transferStub) Transfer(ctx context.Context, fault string) (wire.TransferReply, error) {
	s.calls.Add(1)
	switch fault {
	case "disconnects":
		panic(http.ErrAbortHandler)
	case "hangs":
		<-ctx.Done()
	}
	return wire.TransferReply{}, &wire.Error{Code: wire.CodeDraining, Leader: "next"}
}

// Found by seed 24448.
func TestRefusalThatIsCutOffIsALostReply(t *testing.T) {
	body := io.MultiReader(strings.NewReader(`{"code":`), iotest.ErrReader(io.ErrUnexpectedEOF))
	err := endpoint{}.refusalOf(&http.Response{StatusCode: http.StatusMisdirectedRequest, Body: io.NopCloser(body)})
	write, read := wire.AsError(kv.FinalError(err)), kv.ReadError(err)
	if write.Code != wire.CodeUnknownOutcome || read.Code != wire.CodeUnreachable {
		t.Errorf("a write gets %v, and a read gets %v", write, read)
	}
}

// A reply that is not understood proves nothing.
func FuzzRefusal(f *testing.F) {
	f.Add(`{"code":"no-leader"}`)
	f.Add(`{"code":"new","outcome":"not-applied"}`)
	f.Fuzz(func(t *testing.T, body string) {
		got := wire.AsError(endpoint{}.refusalOf(&http.Response{
			StatusCode: 503,
			Body:       io.NopCloser(strings.NewReader(body)),
		}))
		if _, known := wire.Codes[got.Code]; !known || (!json.Valid([]byte(body)) && got.Outcome() != wire.Unknown) {
			t.Errorf("%q gives %+v", body, got)
		}
	})
}

// Pods of Kubernetes may exchange their addresses, and for some time a name leads to the wrong one.
func TestCallOfAnyNodeResolvesItsNameAgain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var memory memnet.Network
		var resolved atomic.Value
		client := NewClient(ClientConfig{
			Self: peer.Identity{Cluster: "c", Node: "router"},
			Dial: func(ctx context.Context, _ string) (net.Conn, error) {
				return memory.Dial(ctx, resolved.Load().(string))
			},
		})
		defer client.Close()
		for _, name := range []string{"wrong", "right"} {
			l, _ := memory.Listen(t.Context(), "127.0.0.1:0")
			port := peer.Serve(l, func() peer.Identity { return peer.Identity{Cluster: "c", Node: name} }, nil, nil)
			defer port.Close()
			server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(w).Encode(kv.Contact{Node: wire.Node{Name: name}})
			})}
			go server.Serve(port.API())
			defer server.Close()
			resolved.Store(l.Addr().String())
			if got, err := client.Node("", "pod:7080").Contact(t.Context(), kv.Contact{}); got.Node.Name != name {
				t.Errorf("node %q has answered (%v), want %q", got.Node.Name, err, name)
			}
		}
	})
}
