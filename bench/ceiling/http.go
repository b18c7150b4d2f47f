package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"

	"github.com/gorilla/mux"
)

// mapServer answers like kvorum, from a map: without a disk, replicas or limits.
type mapServer struct {
	mu     sync.RWMutex
	values map[string][]byte
}

func serveMap(address string) error {
	s := &mapServer{values: map[string][]byte{}}
	router := mux.NewRouter()
	router.HandleFunc("/v1/kv/{key}", s.get).Methods(http.MethodGet)
	router.HandleFunc("/v1/kv/{key}", s.put).Methods(http.MethodPut)
	router.HandleFunc("/v1/batch", s.fill).Methods(http.MethodPost)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return serveIgnoringResets(listener, router)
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

func (s *mapServer) put(w http.ResponseWriter, r *http.Request) {
	value, ok := readBody(w, r)
	if !ok {
		return
	}
	s.store(mux.Vars(r)["key"], value)
	w.Header().Set("Kvorum-Outcome", "applied")
	w.WriteHeader(http.StatusNoContent)
}

// readBody has replied with an error unless ok.
func readBody(w http.ResponseWriter, r *http.Request) (body []byte, ok bool) {
	body = make([]byte, max(0, r.ContentLength))
	_, err := io.ReadFull(r.Body, body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
	return body, err == nil
}

// fill loads the keys before a scenario. It is not measured.
func (s *mapServer) fill(w http.ResponseWriter, r *http.Request) {
	count := 0
	for lines := json.NewDecoder(r.Body); lines.More(); count++ {
		var put struct{ Key, Value string }
		if err := lines.Decode(&put); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		s.store(put.Key, []byte(put.Value))
	}
	_, _ = io.WriteString(w, strings.Repeat(`{"outcome":"applied"}`+"\n", count))
}

func (s *mapServer) store(key string, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values[key] = value
}

// serveLogByHTTP answers puts like kvorum, when their bodies are committed. It keeps no values.
func serveLogByHTTP(listener net.Listener, waiting chan<- *record) error {
	commit := func(w http.ResponseWriter, r *http.Request) (body []byte, ok bool) {
		if body, ok = readBody(w, r); !ok {
			return nil, false
		}
		if err := submit(waiting, body); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return nil, false
		}
		w.Header().Set("Kvorum-Outcome", "applied")
		return body, true
	}
	router := mux.NewRouter()
	router.HandleFunc("/v1/kv/{key}", func(w http.ResponseWriter, r *http.Request) { commit(w, r) }).Methods(http.MethodPut)
	router.HandleFunc("/v1/batch", func(w http.ResponseWriter, r *http.Request) {
		if body, ok := commit(w, r); ok {
			_, _ = io.WriteString(w, strings.Repeat(`{"outcome":"applied"}`+"\n", bytes.Count(body, []byte("\n"))))
		}
	}).Methods(http.MethodPost)
	return serveIgnoringResets(listener, router)
}

// serveIgnoringResets is http.Serve, but never waits for a client to disconnect. kvorum waits only
// during the first request of a connection, so it does a little more work.
func serveIgnoringResets(l net.Listener, h http.Handler) error {
	return http.Serve(resetIgnoringListener{l}, h)
}

type resetIgnoringListener struct{ net.Listener }

func (l resetIgnoringListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return resetIgnoringConn{c}, err
}

type resetIgnoringConn struct{ net.Conn }

// Read returns at once if net/http waits for a disconnect: only then does it ask for one byte.
func (c resetIgnoringConn) Read(p []byte) (int, error) {
	if len(p) == 1 {
		return 0, nil
	}
	return c.Conn.Read(p)
}
