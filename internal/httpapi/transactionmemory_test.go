package httpapi_test

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestValuesOfReadOnlyTransactionCountInBudget: if the coordinator or the node with the values has
// no memory for them, the transaction is refused before the values are copied.
func TestValuesOfReadOnlyTransactionCountInBudget(t *testing.T) {
	memnet.Test(t, testValuesOfReadOnlyTransactionCountInBudget)
}

func testValuesOfReadOnlyTransactionCountInBudget(t *testing.T) {
	const valueBytes, values = 1_000_000, 4
	budgets := map[string]*budget.Budget{"n1": budget.New(24 << 20), "n2": budget.New(24 << 20)}
	c := &cluster{spec: loadDescription(t), servers: testcluster.New(t, testcluster.Options{
		Nodes: 2, Network: &fakeNetwork, FirstHost: fakeHost, Config: node.Config{Replicas: 1},
		Change: func(i int, config *node.Config) { config.Budget = budgets[fmt.Sprint("n", i+1)] },
	})}
	base, suffixAt := c.base(c.nodes()[0]), map[string]string{}
	for _, suffix := range []string{"0", "1"} {
		suffixAt[c.put(t, base, suffix, "").header.Get(wire.HeaderNode)] = suffix
	}
	if len(suffixAt) != 2 {
		t.Fatalf("the keys are not on both nodes: %v", suffixAt)
	}
	gets, want := []string{fmt.Sprintf(`{"op":"get","key":%q}`, suffixAt["n1"])}, []string{""}
	for i := range values {
		key, value := fmt.Sprint(i, suffixAt["n2"]), strings.Repeat(fmt.Sprint(i), valueBytes-i)
		c.put(t, base, key, value)
		gets, want = append(gets, fmt.Sprintf(`{"op":"get","key":%q}`, key)), append(want, value)
	}
	body := `{"then":[` + strings.Join(gets, ",") + `]}`

	for name, memory := range budgets {
		var others []*budget.Holder
		for held := memory.Holder(); held.Take(1 << 20); held = memory.Holder() {
			others = append(others, held)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		refused, _ := c.transact(t, base, body)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated >= values*valueBytes {
			t.Errorf("%s has no memory, but %d bytes were allocated", name, allocated)
		}
		if refused.status != http.StatusTooManyRequests {
			t.Fatalf("%s has no memory, but the status is %d", name, refused.status)
		}
		wantStatus(t, refused, http.StatusTooManyRequests, wire.NotApplied)
		for _, held := range others {
			held.Close()
		}
	}

	r, done := c.transact(t, base, body)
	if len(done.Results) != len(want) {
		t.Fatalf("with free memory: %d %.300s", r.status, r.body)
	}
	for i, result := range done.Results {
		if string(result.Value) != want[i] {
			t.Errorf("result %d has a wrong value of %d bytes", i, len(result.Value))
		}
	}
	eventually(t, "the memory is given back", func() error {
		if used := budgets["n1"].Used() + budgets["n2"].Used(); used >= valueBytes {
			return fmt.Errorf("%d bytes are counted", used)
		}
		return nil
	})
}
