package node

import (
	"context"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/store"
)

// TestTimingDefaults: the struct tags, from which the program's flags are made, DefaultTiming and
// the zero value agree.
func TestTimingDefaults(t *testing.T) {
	defaults, filled := reflect.ValueOf(DefaultTiming()), reflect.ValueOf(Timing{}.withDefaults())
	for i := range defaults.NumField() {
		field := defaults.Type().Field(i)
		if field.Tag.Get("kong") == "-" { // no flag
			continue
		}
		want, err := time.ParseDuration(field.Tag.Get("default"))
		if err != nil || defaults.Field(i).Interface() != want || filled.Field(i).Interface() != want ||
			field.Tag.Get("name") == "" || field.Tag.Get("help") == "" {
			t.Errorf("%s: DefaultTiming says %v, zero becomes %v, the tags %q (%v)",
				field.Name, defaults.Field(i), filled.Field(i), field.Tag, err)
		}
	}
	if err := DefaultTiming().Validate(); err != nil {
		t.Error(err)
	}
	err := Timing{}.Validate()
	for _, flag := range []string{"leader-wait", "read-attempt", "http-idle-timeout"} {
		if err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("%v does not name %s", err, flag)
		}
	}
}

// TestTimingReachesTheNode: with short timeouts a node gives up soon.
func TestTimingReachesTheNode(t *testing.T) {
	const short = 50 * time.Millisecond
	for _, test := range []struct {
		name, send, want string
		limit            time.Duration
		timing           Timing // only one is short, so that no other can expire first
	}{
		{
			"leader-wait",
			"PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 1\r\n\r\nv",
			"HTTP/1.1 503 ",
			DefaultTiming().LeaderWait,
			Timing{LeaderWait: short},
		},
		{
			"headers", "GET /v1/health/live HTTP/1.1\r\nHost:", "", DefaultTiming().ReadHeaderTimeout,
			Timing{ReadHeaderTimeout: short},
		},
		{
			"http-idle-timeout",
			"GET /v1/health/live HTTP/1.1\r\nHost: x\r\n\r\n",
			"HTTP/1.1 200 ",
			DefaultTiming().IdleTimeout,
			Timing{IdleTimeout: short},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			n, err := Open(t.Context(), Config{
				Cluster:      "alone",
				Node:         "n0",
				ShardCount:   1,
				SlotFunction: store.LastByte,
				DataDir:      memdir.New(t),
				Listen:       "127.0.0.1:0",
				PeerListen:   "127.0.0.1:0",
				Tuning:       devTuning(),
				Join:         []string{"127.0.0.1:1", "127.0.0.1:2"}, // nobody is there
				Timing:       test.timing,
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if err := n.CloseNow(context.Background()); err != nil {
					t.Error(err)
				}
			})
			reply, err := untilClosed(t.Context(), n.APIAddress(), test.send, test.limit)
			if err != nil || !strings.HasPrefix(reply, test.want) {
				t.Errorf("%q, %v", reply, err)
			}
		})
	}
}

// untilClosed sends text and reads until the other side closes, within limit.
func untilClosed(ctx context.Context, address, text string, limit time.Duration) (string, error) {
	conn, err := network.Dial(ctx, address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(min(limit, 10*time.Second))); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, text); err != nil {
		return "", err
	}
	reply, err := io.ReadAll(conn)
	return string(reply), err // a timeout, if it was not closed in time
}
