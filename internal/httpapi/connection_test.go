package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// sendAll sends a whole request, closes the connection for writing if asked to, and only then reads
// the status.
func sendAll(t *testing.T, address, head, body string, halfClose bool) int {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.WriteString(c, head+body); err != nil {
		t.Errorf("%.20q: %v", head, err)
		return 0
	}
	if halfClose {
		if err := c.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
	}
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Errorf("%.20q: %v", head, err)
		return 0
	}
	defer r.Body.Close()
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		t.Errorf("%.20q: %v", head, err)
	}
	return r.StatusCode
}

// TestClientThatSendsAllFirstGetsItsReply: a client may close its sending half before it reads the
// reply, or send a whole body that is refused early. Both hold at other nodes, too.
func TestClientThatSendsAllFirstGetsItsReply(t *testing.T) {
	c := sharedCluster(t)
	head := func(line string, size int) string {
		return fmt.Sprintf("%s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n", line, size)
	}
	batch := `{"op":"put","key":"half-a","value":"1"}` + "\n" + `{"op":"get","key":"half-b"}` + "\n"
	large := strings.Repeat("x", 2<<20)
	for _, address := range []string{c.address, c.leader(t, 2).APIAddress(), c.follower(t, 0).APIAddress()} {
		c.put(t, "http://"+address, "half", "0")
		for _, test := range []struct {
			head, body string
			want       int
		}{
			{head("PUT /v1/kv/half", 1), "1", http.StatusOK},
			{head("GET /v1/kv/half", 0), "", http.StatusOK},
			{head("GET /v1/kv", 0), "", http.StatusOK},
			{head("POST /v1/batch", len(batch)), batch, http.StatusOK},
			{head("PUT /v1/kv/half", len(large)), large, http.StatusRequestEntityTooLarge},
			{head("POST /v1/kv/half", len(large)), large, http.StatusMethodNotAllowed},
			{head("PUT /nowhere", len(large)), large, http.StatusNotFound},
			{
				head("POST /v1/batch", 17<<20), strings.Repeat(large, 8) + large[:1<<20],
				http.StatusRequestEntityTooLarge,
			},
		} {
			for _, halfClose := range []bool{true, false} {
				if got := sendAll(t, address, test.head, test.body, halfClose); got != test.want {
					t.Errorf("%.20q at %s, half-closed %v: status %d, want %d",
						test.head, address, halfClose, got, test.want)
				}
			}
		}
	}
}
