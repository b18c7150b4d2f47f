package httpserver

import (
	"bufio"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/network"
)

// BenchmarkSmallRequests compares one keep-alive connection with that of net/http alone.
func BenchmarkSmallRequests(b *testing.B) {
	hello := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello") })
	b.Run("bare", func(b *testing.B) {
		bare := &http.Server{Handler: hello, ReadHeaderTimeout: time.Minute, ReadTimeout: time.Minute, IdleTimeout: time.Minute}
		l, err := network.Listen(b.Context(), "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		go func() { _ = bare.Serve(l) }()
		defer bare.Close()
		ask(b, l.Addr().String())
	})
	b.Run("httpserver", func(b *testing.B) {
		ask(b, serve(b, Options{Handler: hello, Limiter: NewConnectionLimiter(100, nil, nil)}))
	})
}

func ask(b *testing.B, address string) {
	c, err := network.Dial(b.Context(), address)
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	in := bufio.NewReader(c)
	request := []byte("GET /v1/kv/key HTTP/1.1\r\nHost: localhost:8080\r\nUser-Agent: curl/8\r\nAccept: */*\r\n\r\n")
	for b.Loop() {
		if _, err := c.Write(request); err != nil {
			b.Fatal(err)
		}
		for line := 0; line != 2; { // up to the empty line
			text, err := in.ReadSlice('\n')
			if err != nil {
				b.Fatal(err)
			}
			line = len(text)
		}
		if _, err := in.Discard(len("hello")); err != nil {
			b.Fatal(err)
		}
	}
}
