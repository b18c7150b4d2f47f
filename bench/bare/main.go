// Command bare is a minimal server that answers gets from a map, using the same HTTP libraries as
// kvorum. Its speed is an upper bound for what kvorum could reach. bench starts it with a listen
// address as its only argument.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/internal/node"
)

// mapServer answers like kvorum, from a map: without a disk, replicas or limits.
type mapServer struct {
	mu     sync.RWMutex
	values map[string][]byte
}

func main() {
	node.TuneCollector(context.Background()) // tune the garbage collector as kvorum does, to keep the comparison fair
	s := &mapServer{values: map[string][]byte{}}
	router := mux.NewRouter()
	router.HandleFunc("/v1/kv/{key}", s.get).Methods(http.MethodGet)
	router.HandleFunc("/v1/batch", s.fill).Methods(http.MethodPost)
	listener, err := net.Listen("tcp", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.Serve(resetIgnoringListener{listener}, router))
}

func (s *mapServer) get(w http.ResponseWriter, r *http.Request) {
	s.mu.RLock()
	value, found := s.values[mux.Vars(r)["key"]]
	s.mu.RUnlock()
	if !found {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Kvorum-Outcome", "applied")
	w.Header().Set("Content-Type", "application/octet-stream") // or net/http would guess it
	_, _ = w.Write(value)
}

// fill loads the keys before a scenario. It is not measured.
func (s *mapServer) fill(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	count := 0
	for lines := json.NewDecoder(r.Body); lines.More(); count++ {
		var put struct{ Key, Value string }
		if err := lines.Decode(&put); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		s.values[put.Key] = []byte(put.Value)
	}
	_, _ = io.WriteString(w, strings.Repeat(`{"outcome":"applied"}`+"\n", count))
}

// resetIgnoringListener returns connections on which net/http skips the background read with which
// it detects a disconnect during a request.
type resetIgnoringListener struct{ net.Listener }

func (l resetIgnoringListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return resetIgnoringConn{c}, err
}

type resetIgnoringConn struct{ net.Conn }

// Read returns at once if net/http is only watching for a disconnect. That is the only case in
// which net/http reads a single byte.
func (c resetIgnoringConn) Read(p []byte) (int, error) {
	if len(p) == 1 {
		return 0, nil
	}
	return c.Conn.Read(p)
}
