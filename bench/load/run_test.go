package load

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// fake is a system for one client. A request takes 10 ms on the clock of synctest.
type fake struct {
	values    map[string][]byte
	requests  int
	failure   func(request int) error
	alter     func(value []byte) []byte
	dropsPuts bool
}

func (f *fake) answer() error {
	time.Sleep(10 * time.Millisecond)
	if f.requests++; f.failure != nil {
		return f.failure(f.requests)
	}
	return nil
}

func (f *fake) Put(_ context.Context, pairs []Pair) error {
	err := f.answer()
	for _, p := range pairs {
		if err == nil && !f.dropsPuts {
			f.values[string(p.Key)] = bytes.Clone(p.Value)
		}
	}
	return err
}

func (f *fake) Get(_ context.Context, key []byte) ([]byte, error) {
	value := bytes.Clone(f.values[string(key)])
	if f.alter != nil {
		value = f.alter(value)
	}
	return value, f.answer()
}

// runOn has a window of 2 s, in which a sound system answers the requests 3 to 202.
func runOn(t *testing.T, f fake, operation Operation) (result Result, err error) {
	synctest.Test(t, func(t *testing.T) {
		data := NewData(300, 100)
		f.values = map[string][]byte{}
		if _, err := Fill(t.Context(), []Client{&fake{values: f.values}}, data); err != nil ||
			len(f.values) != data.Keys {
			t.Fatalf("Fill stored %d keys: %v", len(f.values), err)
		}
		result, err = Run(t.Context(), Plan{
			Clients:   []Client{&f},
			Operation: operation,
			Data:      data,
			WarmUp:    25 * time.Millisecond,
			Window:    func() error { return Sleep(t.Context(), 2*time.Second) },
		})
	})
	return result, err
}

func atTenth(do func() error) fake {
	return fake{failure: func(request int) error {
		if request == 10 {
			return do()
		}
		return nil
	}}
}

func TestOnlySuccessWithinTheWindowCounts(t *testing.T) {
	for name, c := range map[string]struct {
		system                       fake
		operation                    Operation
		operations, errors, refusals int
	}{
		"gets":    {fake{}, Get, 200, 0, 0},
		"batches": {fake{}, Batch, 200 * 128, 0, 0},
		// The pause after a failure takes as long as 10 or 100 requests.
		"an error":  {atTenth(func() error { return errors.New("key 7: lost") }), Put, 200 - 1 - 10, 1, 0},
		"a refusal": {atTenth(func() error { return ErrRefused }), Get, 200 - 1 - 100, 0, 1},
		"a refusal with a time": {
			atTenth(func() error { return RetryAfter(1500 * time.Millisecond) }), Get, 200 - 1 - 150, 0, 1,
		},
	} {
		r, err := runOn(t, c.system, c.operation)
		if err != nil || r.Elapsed != 2*time.Second || r.Operations != c.operations || r.Errors["lost"] != c.errors ||
			len(r.Refusals) != c.refusals {
			t.Errorf("%s: %d operations in %s, errors %v, %d refusals: %v",
				name, r.Operations, r.Elapsed, r.Errors, len(r.Refusals), err)
		}
	}
}

func TestWrongRepliesFailTheRun(t *testing.T) {
	for name, c := range map[string]struct {
		system    fake
		operation Operation
	}{
		"another key": {fake{alter: func(v []byte) []byte {
			v[3]++
			return v
		}}, Get},
		"changed byte": {fake{alter: func(v []byte) []byte {
			v[70]++
			return v
		}}, Get},
		"value twice":  {fake{alter: func(v []byte) []byte { return append(v, v...) }}, Get},
		"only once":    {atTenth(func() error { return ErrWrong }), Get},
		"dropped puts": {fake{dropsPuts: true}, Put},
	} {
		if r, err := runOn(t, c.system, c.operation); !errors.Is(err, ErrWrong) || r.Operations != 0 {
			t.Errorf("%s: %d operations: %v", name, r.Operations, err)
		}
	}
}

func TestRunWithoutSuccessFails(t *testing.T) {
	if _, err := runOn(t, fake{failure: func(int) error { return ErrRefused }}, Put); err == nil {
		t.Error("no error, so the latency would be reported as 0")
	}
}

func TestStallBeyondTheWindowShowsInTheLatency(t *testing.T) {
	r, err := runOn(t, atTenth(func() error {
		time.Sleep(5 * time.Second)
		return nil
	}), Put)
	if err != nil || r.Operations != 7 || Quantile(r.Latencies, 0.5) != 10*time.Millisecond ||
		Quantile(r.Latencies, 0.99) < 5*time.Second {
		t.Errorf("%+v: %v", r, err)
	}
}

func TestSlowFirstRequestIsReportedApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connectsSlowly := func(request int) error {
			if request == 1 {
				time.Sleep(time.Second)
			}
			return nil
		}
		r, err := Run(t.Context(), Plan{Clients: []Client{&fake{values: map[string][]byte{}, failure: connectsSlowly}},
			Operation: Put, Data: NewData(300, 100), Connects: true, WarmUp: 25 * time.Millisecond,
			Window: func() error { return Sleep(t.Context(), 2*time.Second) }})
		slowest := Quantile(r.Latencies, 1)
		if err != nil || slowest != 10*time.Millisecond || r.Connecting != 1010*time.Millisecond {
			t.Errorf("connected in %s, the slowest took %s: %v", r.Connecting, slowest, err)
		}
	})
}
