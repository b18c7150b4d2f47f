package queue_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/queue"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func open(t *testing.T, c *client.Client, name string) *queue.Queue {
	t.Helper()
	q, err := queue.New(c, name, queue.Options{Visibility: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// TestJobOfDeadWorkerComesBack after the visibility time, and not before its worker knows.
func TestJobOfDeadWorkerComesBack(t *testing.T) { memnet.Test(t, testJobOfDeadWorkerComesBack) }

func testJobOfDeadWorkerComesBack(t *testing.T) {
	cluster := testcluster.StartInMemory(t)
	var dead atomic.Bool
	var conns sync.Map
	dying := testcluster.Connect(t, client.Config{
		Endpoints: cluster.Endpoints,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if dead.Load() {
				return nil, errors.New("the worker is dead")
			}
			conn, err := cluster.Dial(ctx, address)
			conns.Store(conn, nil)
			return conn, err
		},
	})
	c := testcluster.Connect(t, cluster)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for i := range 3 {
		if _, err := open(t, c, "b").Add(ctx, fmt.Append(nil, i)); err != nil {
			t.Fatal(err)
		}
	}
	short, err := queue.New(dying, "b", queue.Options{Visibility: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	first, err := short.Take(ctx)
	if err != nil || string(first.Value) != "0" {
		t.Fatalf("%+v %v", first, err)
	}
	dead.Store(true)
	conns.Range(func(conn, _ any) bool {
		conn.(net.Conn).Close()
		return true
	})
	for _, want := range []string{"1", "2", "0"} {
		job, err := open(t, c, "b").Take(ctx)
		if err != nil || string(job.Value) != want {
			t.Fatalf("got %+v, want job %s: %v", job, want, err)
		}
		if want == "0" {
			select {
			case <-first.Lost():
			default:
				t.Error("the job is taken before its first worker knows")
			}
			if job.Token() <= first.Token() {
				t.Errorf("token %d after %d", job.Token(), first.Token())
			}
		}
		if err := job.Done(ctx); err != nil {
			t.Error(err)
		}
	}
}

func TestInvalidNames(t *testing.T) {
	for _, name := range []string{"", "a:", "queue:a:job:b"} {
		if _, err := queue.New(nil, name, queue.Options{}); err == nil {
			t.Errorf("%q is taken", name)
		}
	}
}
