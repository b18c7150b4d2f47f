package main

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/gorilla/mux"
)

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
