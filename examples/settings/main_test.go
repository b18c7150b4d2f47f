package main

import (
	"bufio"
	"context"
	"io"
	"testing"

	"github.com/kvorum/kvorum/kvorumtest"
)

func TestSettingsAreFollowed(t *testing.T) {
	c := kvorumtest.Start(t)
	put := func(name, value string) {
		t.Helper()
		if _, err := c.Put(t.Context(), prefix+name, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	put("color", "red")
	put("size", "9")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	log, said := io.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, c, nil, said) }()
	lines := bufio.NewScanner(log)
	want := func(settings string) {
		t.Helper()
		if lines.Scan(); lines.Text() != settings {
			t.Fatalf("%s, want %s", lines.Text(), settings)
		}
	}
	want("map[color:red size:9]")
	put("color", "blue")
	want("map[color:blue size:9]")
	if _, err := c.Delete(t.Context(), prefix+"size"); err != nil {
		t.Fatal(err)
	}
	want("map[color:blue]")
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
