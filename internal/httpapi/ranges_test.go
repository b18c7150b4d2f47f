package httpapi

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// oneValue answers each request as a get of its value, at revision 7.
type oneValue struct{ value []byte }

func (oneValue) ClusterID() string { return "" }

func (v oneValue) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req := &kv.Request{Ranges: parseRanges(r.Header)}
	reply := kv.ReadReply(req, store.Row{Value: v.value, Revision: 7}, true, kv.Receipt{})
	_ = (&keyHandlers{}).writeReply(w, r, req, &reply)
}

// FuzzRanges: ranges that are served are served as net/http does it, which is wrong for "-0".
func FuzzRanges(f *testing.F) {
	for _, asked := range []string{"1-3", "7-,0-1, -2", "0-,0-", ",", "20-,2-2", "-99"} {
		f.Add(asked)
	}
	f.Fuzz(func(t *testing.T, asked string) {
		r, value := &http.Request{Header: http.Header{"Range": {byteRanges + asked}}}, []byte("\x00123456789")
		got, want := httptest.NewRecorder(), httptest.NewRecorder()
		oneValue{value}.ServeHTTP(got, r)
		http.ServeContent(want, r, "", time.Time{}, bytes.NewReader(value))
		text := func(w *httptest.ResponseRecorder) string { // without the random boundary
			_, boundary, _ := strings.Cut(w.Header().Get("Content-Type"), "=")
			return fmt.Sprint(w.Code, w.Header()["Content-Range"], strings.ReplaceAll(w.Body.String(), boundary, ""))
		}
		if got.Code != 416 && strings.Count(asked, ",") < kv.MaxRanges && !strings.Contains(text(want), "10-9/") && text(got) != text(want) {
			t.Errorf("got %q, want %q", text(got), text(want))
		}
	})
}

// TestRangeReplyHasTheAskedBytes covers small values, which net/http buffers, and large ones, which
// are sent at once.
func TestRangeReplyHasTheAskedBytes(t *testing.T) {
	for _, size := range []int{10, httpio.BufferedBytes + 1, 200_000} {
		value := make([]byte, size)
		for i := range value {
			value[i] = byte(i)
		}
		server := httptest.NewServer(oneValue{value: value})
		for _, c := range []struct {
			asked, ifRange string
			status         int
			from, to       int
		}{
			{"bytes=1-3", "", 206, 1, 4}, {"BYTES=5-", "", 206, 5, size}, {"bytes=-2", "", 206, size - 2, size}, {"bytes=0-99999999", "", 206, 0, size},
			{"bytes=1-3", `"7"`, 206, 1, 4}, {"bytes=1-3", `"8"`, 200, 0, size}, {"bytes=1-3", `W/"7"`, 200, 0, size}, {"bytes=1-3", "Fri, 31 Dec 2100 00:00:00 GMT", 200, 0, size},
			{"lines=1-3", "", 200, 0, size}, {"bytes=0-0" + strings.Repeat(",1-1", kv.MaxRanges), "", 200, 0, size},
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
		oneValue{}.ServeHTTP(w, &http.Request{Header: http.Header{"Range": {asked}}})
		if w.Code != 200 || w.Header().Get("Content-Range") != "" || w.Body.Len() > 0 {
			t.Errorf("%s: %d %v %q", asked, w.Code, w.Header(), w.Body)
		}
	}
}
