// bench --profile adds this file to cmd/kvorum by an overlay. The real program has no profiler.

package main

import (
	"bytes"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
)

func init() {
	address := os.Getenv("BENCH_PROFILER")
	if address == "" {
		return
	}
	var cpu bytes.Buffer
	routes := http.NewServeMux()
	routes.HandleFunc("POST /start", func(w http.ResponseWriter, _ *http.Request) {
		if err := pprof.StartCPUProfile(&cpu); err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
		}
	})
	routes.HandleFunc("POST /cpu", func(w http.ResponseWriter, _ *http.Request) {
		pprof.StopCPUProfile()
		_, _ = cpu.WriteTo(w)
	})
	routes.HandleFunc("POST /heap", func(w http.ResponseWriter, _ *http.Request) {
		runtime.GC() // the profile shows the heap at the last collection
		_ = pprof.WriteHeapProfile(w)
	})
	go func() { panic(http.ListenAndServe(address, routes)) }()
}
