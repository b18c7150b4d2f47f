package httpio

import (
	"maps"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

func TestManyRefusedClientsComeBackInGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := NewLimiter(0)
		refuse := func(clients int) map[string]int {
			byRetryAfter := map[string]int{}
			for range clients {
				reply := httptest.NewRecorder()
				Fail(reply, full.Enter())
				byRetryAfter[reply.Header().Get("Retry-After")]++
			}
			return byRetryAfter
		}
		want := map[string]int{"1": 200, "2": 150, "3": 100, "4": 100, "5": 100, "6": 100, "7": 100, "8": 100}
		if got := refuse(950); !maps.Equal(got, want) {
			t.Errorf("clients by Retry-After: %v, want %v", got, want)
		}
		time.Sleep(time.Second)
		if got := refuse(100); got["1"] != 100 {
			t.Errorf("a second later: %v, want 1 for all", got)
		}
	})
}

func TestLimiterRefusesBeyondItsLimit(t *testing.T) {
	l := NewLimiter(2)
	for range 2 {
		if err := l.Enter(); err != nil {
			t.Fatalf("two requests are allowed: %v", err)
		}
	}
	if err := l.Enter(); wire.AsError(err).Code != wire.CodeOverloaded {
		t.Fatalf("a third: %v", err)
	}
	l.Leave()
	if l.Enter() != nil || l.Requests() != 2 {
		t.Fatalf("%d in flight", l.Requests())
	}
	l.SetLimit(3)
	if err := l.Enter(); err != nil {
		t.Fatalf("three are allowed by now: %v", err)
	}
	l.SetLimit(1)
	l.Leave()
	if err := l.Enter(); wire.AsError(err).Code != wire.CodeOverloaded {
		t.Fatalf("beside two, where one is allowed by now: %v", err)
	}
}
