package httpserver

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/network"
)

const health = "GET / HTTP/1.1\r\nHost: h\r\n\r\n"

// TestIdleConnectionsMakeSpace: a client that keeps all connections idle does not keep others out.
func TestIdleConnectionsMakeSpace(t *testing.T) {
	slots := NewConnectionLimiter(16, nil, nil)
	address := serve(t, Options{Handler: echo, Limiter: slots})
	for name, first := range map[string]string{
		"silent":         "",
		"part of a head": "GET / HTTP/1.1\r\nHost:",
		"idle":           health,
	} {
		t.Run(name, func(t *testing.T) {
			for range 3 * slots.Limit() {
				c := dial(t, address)
				c.send(first)
				if first == health {
					c.reply()
				}
			}
			c := dial(t, address)
			c.send(health)
			if status, _ := c.reply(); status != http.StatusOK {
				t.Errorf("status %d", status)
			}
			if open := slots.Counts().Open; open > slots.Limit() {
				t.Errorf("%d connections are open, the limit is %d", open, slots.Limit())
			}
		})
	}
}

// TestRequestsKeepTheirSlots: no request under way is ended to make space; a new client gets an
// error instead.
func TestRequestsKeepTheirSlots(t *testing.T) {
	t.Parallel()
	slots := NewConnectionLimiter(8, nil, nil)
	h := newWorking()
	address := serve(t, Options{Handler: h, Limiter: slots})
	var busy []*testClient
	for range slots.Limit() - slots.Limit()/reservedDivisor {
		c := dial(t, address)
		c.send(health)
		<-h.asked
		busy = append(busy, c)
	}
	late := dial(t, address)
	if status, body := late.reply(); status != http.StatusServiceUnavailable {
		t.Errorf("status %d, %s", status, body)
	}
	if refused := slots.Counts().Refused; refused != 1 {
		t.Errorf("%d connections are counted as refused, want 1", refused)
	}
	h.may <- struct{}{}
	for _, c := range busy[1:] {
		h.may <- struct{}{}
		_ = c
	}
	for _, c := range busy {
		if status, _ := c.reply(); status != http.StatusOK {
			t.Errorf("status %d", status)
		}
	}
	h.may <- struct{}{}
	again := dial(t, address)
	again.send(health)
	if status, _ := again.reply(); status != http.StatusOK {
		t.Errorf("status %d", status)
	}
}

// strangerConn is a connection from an address of choice.
type strangerConn struct {
	net.Conn
	from   string
	closed *int
}

func (c strangerConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.from), Port: 1} }
func (c strangerConn) Close() error {
	*c.closed++
	return nil
}

// TestOneAddressLeavesSlots: requests from one address cannot take all places. Idle connections of
// the address with the most connections are closed first.
func TestOneAddressLeavesSlots(t *testing.T) {
	slots := NewConnectionLimiter(128, budget.New(1<<30), nil)
	closed := map[string]*int{}
	enter := func(from string, waitsSince int64) bool {
		if closed[from] == nil {
			closed[from] = new(int)
		}
		c := &conn{server: new(Server), Conn: strangerConn{from: from, closed: closed[from]}}
		c.waitsSince.Store(waitsSince)
		c.wholeRequest.Store(waitsSince == busy)
		return slots.enter(c, c)
	}
	for enter("10.0.0.1", busy) {
	}
	if open := slots.Counts().Open; open != 96 {
		t.Errorf("one address got %d of 128 places, want 96", open)
	}
	for i := range 32 {
		if from := net.IPv4(10, 0, 1, byte(i)).String(); !enter(from, int64(1000-i)) {
			t.Errorf("%s found no place beside one greedy address", from)
		}
	}
	if !enter("2001:db8::1", 2000) || !enter("2001:db8::2", 2001) || !enter("2001:db8::3", 2002) {
		t.Error("no idle connection made space")
	}
	if *closed["10.0.1.31"] != 1 || *closed["10.0.0.1"] != 0 {
		t.Errorf("not the longest idle connection made space: %v", closed)
	}
}

// TestGreedyClientEndsItsOwn: a client with many connections does not replace idle ones of a client
// with few.
func TestGreedyClientEndsItsOwn(t *testing.T) {
	slots, closed := NewConnectionLimiter(128, nil, nil), [2]int{}
	enter := func(client int, waitsSince int64) bool {
		c := &conn{
			server: new(Server),
			Conn:   strangerConn{from: []string{"10.0.0.1", "10.0.0.2"}[client], closed: &closed[client]},
		}
		c.waitsSince.Store(waitsSince)
		c.wholeRequest.Store(waitsSince == busy)
		return slots.enter(c, c)
	}
	enter(0, 1)
	for enter(1, busy) {
	}
	if closed != [2]int{} {
		t.Errorf("closed %v, want none", closed)
	}
}

// TestShortRequestsFindSlots: a client that uses all connections that its address may have does
// not keep out short requests from the same address.
func TestShortRequestsFindSlots(t *testing.T) {
	slots := NewConnectionLimiter(20, nil, nil)
	address := serve(t, Options{Handler: echo, Limiter: slots})
	senders := 0
	awaitSenders := func() { // until each has a place, or has lost it, or got none
		for {
			slots.mu.Lock()
			leaving := slots.mu.ending
			known := len(slots.mu.open) + int(slots.mu.counts.Evicted+slots.mu.counts.Refused)
			slots.mu.Unlock()
			if leaving == 0 && known == senders {
				return
			}
			runtime.Gosched()
		}
	}
	for i := range 5 {
		for range slots.Limit() {
			dial(t, address).send(strings.TrimSuffix(put(100), "x"))
			senders++
		}
		awaitSenders()
		c := dial(t, address)
		c.send(health)
		if status, body := c.reply(); status != http.StatusOK {
			t.Fatalf("request %d: status %d, %s", i, status, body)
		}
		c.Close()
		awaitSenders()
	}
}

// TestSlotsForShortRequestsStayFree: nobody may keep such a place with a large request or a watch.
func TestSlotsForShortRequestsStayFree(t *testing.T) {
	for path, test := range map[string]struct {
		bytes   int
		refused bool
	}{
		"/v1/health/ready": {0, false},
		"/v1/kv/a":         {shortBody, false},
		"/v1/kv/b":         {shortBody + 1, true},
		wire.PathWatch:     {0, true},
	} {
		r := httptest.NewRequest(http.MethodPut, path, strings.NewReader(strings.Repeat("x", test.bytes)))
		w := httptest.NewRecorder()
		refused := tooLongForSlot(w, r.WithContext(context.WithValue(r.Context(), shortRequestKey{}, true)))
		if refused != test.refused {
			t.Errorf("%s: refused: %t, status %d", path, refused, w.Code)
		}
		if tooLongForSlot(httptest.NewRecorder(), r) {
			t.Errorf("%s is refused on an ordinary place", path)
		}
	}
}

// TestSlowRequestsMakeSpace: when requests that wait for their clients have all places, the slowest
// is ended.
func TestSlowRequestsMakeSpace(t *testing.T) {
	for name, first := range map[string]string{"body": strings.TrimSuffix(put(100), "x"), "reply": health} {
		t.Run(name, func(t *testing.T) {
			start, slots := time.Now(), NewConnectionLimiter(8, nil, nil)
			address := serve(t, Options{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet {
					_, _ = w.Write(make([]byte, 16<<20))
					return
				}
				echo(w, r)
			}), Limiter: slots})
			for range slots.Limit() - slots.Limit()/reservedDivisor {
				dial(t, address).send(first)
			}
			for count(slots, func(c *conn) bool { return c.waitsSince.Load() == busy }) < 6 {
				runtime.Gosched()
			}
			for status := 0; status != http.StatusOK; {
				count(slots, func(c *conn) bool { // as if they had waited for long
					writes, body := c.writesSince.Load(), c.bodySince.Load()
					return (writes > 0 && c.writesSince.CompareAndSwap(writes, 1)) ||
						(body > 0 && c.bodySince.CompareAndSwap(body, 1))
				})
				c := dial(t, address)
				if _, err := c.Write([]byte(put(1))); err == nil {
					status, _ = c.reply()
				}
				c.Close()
				if time.Since(start) > waitTimeout {
					t.Fatal("slow clients keep all places")
				}
			}
		})
	}
}

// count tells how many connections satisfy a condition.
func count(p *ConnectionLimiter, holds func(*conn) bool) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.mu.open {
		if holds(c.(*conn)) {
			n++
		}
	}
	return n
}

func detectsRaces() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// TestMemoryOfConnection measures what an idle connection costs, both ends of it.
func TestMemoryOfConnection(t *testing.T) {
	certificate := loadCertificate(t)
	for name, secured := range map[string]func(*tls.ClientHelloInfo) (*tls.Certificate, error){
		"plain": nil,
		"TLS":   certificate.Get,
	} {
		t.Run(name, func(t *testing.T) {
			address := serve(t, Options{
				Handler:     echo,
				Certificate: secured,
				Limiter:     NewConnectionLimiter(1000, nil, nil),
			})
			used := func() int64 {
				var m runtime.MemStats
				// One collection only halves a stack, and leaves what is in pools. The result must
				// not depend on how many others have run by chance.
				for range 4 {
					runtime.GC()
				}
				runtime.ReadMemStats(&m)
				if detectsRaces() { // which makes stacks larger than in the program
					return int64(m.HeapAlloc)
				}
				return int64(m.HeapAlloc + m.StackInuse)
			}
			const connections = 400
			reply := make([]byte, 1000)
			before := used()
			for range connections {
				c, err := network.Dial(t.Context(), address)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				if secured != nil {
					c = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
				}
				if _, err := c.Write([]byte(health)); err != nil {
					t.Fatal(err)
				}
				if _, err := c.Read(reply); err != nil {
					t.Fatal(err)
				}
			}
			each := (used() - before) / connections
			t.Logf("%d bytes", each)
			counted := int64(ConnectionMemory)
			if secured != nil {
				counted += tlsMemory
			}
			if each > counted {
				t.Errorf("an idle connection costs %d bytes, %d are counted", each, counted)
			}
		})
	}
}

// TestStopEndsWhoeverWaits: connections without a request do not delay a stop, also those that have
// never sent anything.
func TestStopEndsWhoeverWaits(t *testing.T) {
	slots, s, other := NewConnectionLimiter(10, nil, nil), new(Server), new(Server)
	closed := [3]int{}
	for i, c := range []*conn{{server: s}, {server: s}, {server: other}} {
		c.Conn = strangerConn{from: "10.0.0.1", closed: &closed[i]}
		c.waitsSince.Store(int64(i)) // the first is busy
		slots.enter(c, c)
	}
	slots.endWaiting(s)
	if closed != [3]int{0, 1, 0} {
		t.Errorf("closed %v, want only the second", closed)
	}
}
