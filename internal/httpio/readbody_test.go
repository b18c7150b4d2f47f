package httpio

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
)

// chunks is a body that comes in pieces. It calls seen before each.
type chunks struct {
	pieces [][]byte
	seen   func(sent int)
	sent   int
}

func (c *chunks) Read(p []byte) (int, error) {
	c.seen(c.sent)
	if len(c.pieces) == 0 {
		return 0, io.EOF
	}
	n := copy(p, c.pieces[0])
	if c.pieces[0] = c.pieces[0][n:]; len(c.pieces[0]) == 0 {
		c.pieces = c.pieces[1:]
	}
	c.sent += n
	return n, nil
}

// TestReadValueHoldsWhatCame: whatever length is announced, the memory is at most firstPiece or
// twice what has arrived.
func TestReadValueHoldsWhatCame(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := budget.New(1 << 30)
		held := b.Holder()
		var want []byte
		body := &chunks{seen: func(sent int) {
			if used := b.Used(); used > max(firstPiece, 2*int64(sent)) {
				t.Fatalf("%d bytes are held when %d have come", used, sent)
			}
		}}
		for _, size := range rapid.SliceOfN(rapid.IntRange(1, 50_000), 0, 9).Draw(t, "pieces") {
			piece := bytes.Repeat([]byte{byte(size)}, size)
			body.pieces, want = append(body.pieces, piece), append(want, piece...)
		}
		request := httptest.NewRequest("PUT", "/v1/kv/x", body)
		if request.ContentLength = int64(len(want)); rapid.Bool().Draw(t, "length unknown") {
			request.ContentLength = -1
		}
		got, err := ReadValue(httptest.NewRecorder(), request, 1<<20, held)
		if err != nil || !bytes.Equal(got, want) || held.Held() < int64(len(got)) {
			t.Fatalf("read %d bytes of %d, %v; %d bytes are held", len(got), len(want), err, held.Held())
		}
	})
}

func TestReadValueRefuses(t *testing.T) {
	read := func(b *budget.Budget, size int, length, limit int64) error {
		request := httptest.NewRequest("PUT", "/v1/kv/x", bytes.NewReader(make([]byte, size)))
		request.ContentLength = length
		held := b.Holder()
		defer held.Close()
		_, err := ReadValue(httptest.NewRecorder(), request, limit, held)
		return err
	}
	free, other := budget.New(1<<20), budget.New(1<<20)
	defer other.Holder().Close()
	for other.Holder().Take(64 << 10) { // many others
	}
	for name, c := range map[string]struct {
		budget        *budget.Budget
		size          int
		length, limit int64
		want          wire.Code
	}{
		"announced too long":   {free, 0, 101, 100, wire.CodeValueTooLarge},
		"too long in the end":  {free, 101, -1, 100, wire.CodeValueTooLarge},
		"cut":                  {free, 50, 100, 100, wire.CodeInvalidRequest},
		"more than the budget": {free, 1 << 20, 1 << 20, 1 << 20, wire.CodeValueTooLarge},
		"others have it":       {other, 100 << 10, 100 << 10, 1 << 20, wire.CodeOverloaded},
	} {
		err := read(c.budget, c.size, c.length, c.limit)
		var failure *wire.Error
		if !errors.As(err, &failure) || failure.Code != c.want || wire.Codes[failure.Code].Outcome != wire.NotApplied {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	if free.Used() != 0 {
		t.Errorf("%d bytes are still held", free.Used())
	}
	if wire.Codes[wire.CodeOverloaded].Status != http.StatusTooManyRequests ||
		wire.Codes[wire.CodeOverloaded].RetryAfter == 0 {
		t.Error("overloaded does not say when to come again")
	}
}
