package httpio

import (
	"maps"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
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
