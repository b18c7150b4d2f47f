package httpio

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// TestRangeReplyHasTheAskedBytes covers small values, which net/http buffers, and large ones, which
// are sent at once.
func TestRangeReplyHasTheAskedBytes(t *testing.T) {
	for _, size := range []int{10, bufferedBytes + 1, 200_000} {
		value := make([]byte, size)
		for i := range value {
			value[i] = byte(i)
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			reply := kv.Reply{Outcome: wire.Applied, Revision: 7, Value: value, Receipt: kv.Receipt{Node: "n"}}
			req := kv.Request{Operation: kv.Get}
			req.Range, req.IfRange = rangeOf(r.Header)
			WriteReply(w, &reply, &req)
		}))
		for _, c := range []struct {
			asked, ifRange string
			status         int
			from, to       int
		}{
			{"bytes=1-3", "", 206, 1, 4}, {"BYTES=5-", "", 206, 5, size}, {"bytes=-2", "", 206, size - 2, size}, {"bytes=0-99999999", "", 206, 0, size},
			{"bytes=1-3", `"7"`, 206, 1, 4}, {"bytes=1-3", `"8"`, 200, 0, size}, {"bytes=1-3", `W/"7"`, 200, 0, size}, {"bytes=1-3", "Fri, 31 Dec 2100 00:00:00 GMT", 200, 0, size},
			{"lines=1-3", "", 200, 0, size}, {"bytes=0-0" + strings.Repeat(",1-1", maxParts), "", 200, 0, size},
			{fmt.Sprintf("bytes=%d-", size), "", 416, 0, 0}, {"bytes=3-1", "", 416, 0, 0}, {"bytes=x", "", 416, 0, 0},
			{"bytes=-0", "", 416, 0, 0}, {"bytes= - 00 ", "", 416, 0, 0}, {"bytes=-0,1-3", "", 206, 1, 4}, {"bytes=-0", `"8"`, 200, 0, size},
		} {
			req, err := http.NewRequest("GET", server.URL, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Range", c.asked)
			if c.ifRange != "" {
				req.Header.Set("If-Range", c.ifRange)
			}
			r, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(r.Body)
			r.Body.Close()
			if err != nil || r.StatusCode != c.status || c.status != 416 && (!bytes.Equal(body, value[c.from:c.to]) || r.Header.Get("ETag") != `"7"`) {
				t.Errorf("%d bytes, %.20s, %s: %s, %d bytes, %v", size, c.asked, c.ifRange, r.Status, len(body), err)
			}
			if c.status == 416 && (r.Header.Get("Content-Range") != fmt.Sprintf("bytes */%d", size) || !strings.Contains(string(body), string(wire.CodeRange))) {
				t.Errorf("%d bytes, %s: %v %s", size, c.asked, r.Header, body)
			}
		}
		server.Close()
	}
}

// TestEmptyValueIsSentWhole: an empty value has no ranges, so a header Range is ignored.
func TestEmptyValueIsSentWhole(t *testing.T) {
	for _, asked := range []string{"bytes=-5", "bytes=-0", "bytes=0-9"} {
		w := httptest.NewRecorder()
		reply := kv.Reply{Outcome: wire.Applied, Revision: 7, Receipt: kv.Receipt{Node: "n"}}
		WriteReply(w, &reply, &kv.Request{Operation: kv.Get, Range: asked})
		if w.Code != 200 || w.Header().Get("Content-Range") != "" || w.Body.Len() > 0 {
			t.Errorf("%s: %d %v %q", asked, w.Code, w.Header(), w.Body)
		}
	}
}
