package httpserver

import (
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/budget"
)

// lines are n header lines of six bytes.
func lines(n int) string { return strings.Repeat("a: b\r\n", n) }

func TestHeaderLinesAreBounded(t *testing.T) {
	address := serve(t, Options{Handler: echo, Limiter: NewConnectionLimiter(100, nil, nil)})
	for name, test := range map[string]struct {
		sent string
		want int
	}{
		"few":                      {lines(maxHeaderLines-2) + "\r\n", http.StatusOK},
		"too many":                 {lines(maxHeaderLines) + "\r\n", http.StatusRequestHeaderFieldsTooLarge},
		"too many, without an end": {lines(10_000), http.StatusRequestHeaderFieldsTooLarge},
		"without carriage returns": {strings.Repeat("a:b\n", 10_000), http.StatusRequestHeaderFieldsTooLarge},
		"too many bytes": {
			"a: " + strings.Repeat("b", 100<<10) + "\r\n\r\n", http.StatusRequestHeaderFieldsTooLarge,
		},
		"lines in the body":      {"Content-Length: 3000\r\n\r\n" + strings.Repeat("\n", 3000), http.StatusOK},
		"lines in a larger body": {"Content-Length: 90000\r\n\r\n" + strings.Repeat("\n", 90_000), http.StatusOK},
		"lines in a chunked body": {
			"Transfer-Encoding: chunked\r\n\r\nbb8\r\n" + strings.Repeat("\n", 3000) + "\r\n0\r\n\r\n", http.StatusOK,
		},
		"lines in the next request": {"\r\nGET / HTTP/1.1\r\nHost: h\r\n" + lines(99), http.StatusOK},
	} {
		t.Run(name, func(t *testing.T) {
			c := dial(t, address)
			c.send("PUT / HTTP/1.1\r\nHost: h\r\n" + test.sent)
			status, body := c.reply()
			if status != test.want {
				t.Errorf("status %d, want %d: %.200s", status, test.want, body)
			}
			isOurs := status != http.StatusOK && name != "too many bytes" // net/http counts the bytes
			if isOurs && !strings.Contains(body, `"outcome":"not-applied"`) {
				t.Errorf("the refusal does not tell the outcome: %s", body)
			}
		})
	}
}

// TestPipelinedTextIsNoHead: when a client sends several requests at once, lines of one body do not
// count as header lines of the next request.
func TestPipelinedTextIsNoHead(t *testing.T) {
	address := serve(t, Options{Handler: echo, Limiter: NewConnectionLimiter(10, budget.New(10<<20), nil)})
	c := dial(t, address)
	request := "PUT / HTTP/1.1\r\nHost: h\r\n" + lines(50) + "Content-Length: 501\r\n\r\n" + strings.Repeat("\n", 501)
	const times = 300
	sent := make(chan error, 1)
	go func() {
		_, err := c.Write([]byte(strings.Repeat(request, times)))
		sent <- err
	}()
	for range times {
		if status, body := c.reply(); status != http.StatusOK || len(body) != 501 {
			t.Fatalf("status %d, %d bytes", status, len(body))
		}
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
}

// TestHeadsCountInBudget: the memory for a request's head is taken from the budget until the reply
// was sent.
func TestHeadsCountInBudget(t *testing.T) {
	memory := budget.New(4 << 20)
	slots := NewConnectionLimiter(100, memory, nil)
	h := newWorking()
	address := serve(t, Options{Handler: h, Limiter: slots})
	c := dial(t, address)
	ask := func() { c.send("GET / HTTP/1.1\r\nHost: h\r\na: " + strings.Repeat("b", 60_000) + "\r\n\r\n") }
	ask()
	<-h.asked
	if used := memory.Used(); used < ConnectionMemory+120_000 {
		t.Errorf("%d bytes are counted for a head of 60,000", used)
	}
	h.may <- struct{}{}
	c.reply()
	c.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
	<-h.asked
	if used := memory.Used(); used != ConnectionMemory {
		t.Errorf("%d bytes are counted after the reply, want those of one connection", used)
	}
	h.may <- struct{}{}
	c.reply()

	rest := make([]*budget.Holder, 64)
	for i := range rest {
		rest[i] = memory.Holder()
		for rest[i].Take(1 << 10) {
		}
	}
	ask()
	if status, body := c.reply(); status != http.StatusTooManyRequests || !strings.Contains(body, `"not-applied"`) {
		t.Errorf("no memory left: status %d, %s", status, body)
	}
}

// TestTrailersAreDropped: header lines after a chunked body are not kept in memory.
func TestTrailersAreDropped(t *testing.T) {
	address := serve(t, Options{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		original := r.Body.(*watchedBody).request
		echo(w, r)
		if len(r.Trailer)+len(original.Trailer) > 0 {
			t.Errorf("kept: %v %v", r.Trailer, original.Trailer)
		}
	})})
	c := dial(t, address)
	c.send("PUT / HTTP/1.1\r\nHost: h\r\nTrailer: A\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n" +
		lines(500) + "\r\n")
	if status, body := c.reply(); status != http.StatusOK || body != "abc" {
		t.Errorf("status %d, %q", status, body)
	}
}

// TestEmptyLinesBeforeRequest: empty lines before a request are ignored, in whatever pieces they
// arrive. The one that ends a head is not.
func TestEmptyLinesBeforeRequest(t *testing.T) {
	address := serve(t, Options{Handler: echo, Limiter: NewConnectionLimiter(10, nil, nil)})
	c := dial(t, address)
	for _, pieces := range [][]string{
		{"\r\n" + health},
		{"\r\n\r\n", "\r", "\n" + health},
		{health + strings.TrimSuffix(health, "\r\n"), "\r\n"},
	} {
		for _, piece := range pieces {
			c.send(piece)
			runtime.Gosched() // most often they come one by one then
		}
		if status, body := c.reply(); status != http.StatusOK {
			t.Fatalf("%q: status %d, %s", pieces, status, body)
		}
	}
	if status, body := c.reply(); status != http.StatusOK { // the last have two requests
		t.Errorf("status %d, %s", status, body)
	}
}
