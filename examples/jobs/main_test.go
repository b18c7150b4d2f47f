package main

import (
	"compress/gzip"
	"context"
	"io"
	"os"
	"testing"

	"github.com/kvorum/kvorum/kvorumtest"
)

func TestWorkersCompressFiles(t *testing.T) {
	c := kvorumtest.Start(t)
	t.Chdir(t.TempDir())
	if err := os.WriteFile("a.log", []byte("one line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	log, said := io.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, c, []string{"work"}, said) }()
	for _, name := range []string{"missing.log", "a.log"} {
		if err := run(ctx, c, []string{"add", name}, io.Discard); err != nil {
			t.Fatal(err)
		}
		line := make([]byte, 200)
		n, _ := log.Read(line)
		t.Logf("%s", line[:n])
	}
	packed, err := os.Open("a.log.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer packed.Close()
	reader, err := gzip.NewReader(packed)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := io.ReadAll(reader); err != nil || string(text) != "one line\n" {
		t.Errorf("%q %v", text, err)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
