package cluster

import (
	"context"
	"errors"
	"io"
	"os"
	"testing"
	"time"
)

func TestCancelEndsTheChildrenOfACommand(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	output, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	cmd := command(ctx, "sh", "-c", "(sleep 60 & echo; wait) & wait")
	cmd.Stdout = input
	if err := errors.Join(cmd.Start(), input.Close(), output.SetDeadline(time.Now().Add(30*time.Second))); err != nil {
		t.Fatal(err)
	}
	if _, err := output.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	cancel()
	_ = cmd.Wait() // reports the signal
	if _, err := io.ReadAll(output); err != nil {
		t.Errorf("a process still has the pipe open: %v", err)
	}
}
