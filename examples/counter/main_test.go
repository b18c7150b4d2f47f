package main

import (
	"bytes"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func TestEachVisitCountsOnce(t *testing.T) {
	c := testcluster.Connect(t, client.Config{Endpoints: []string{testcluster.Start(t)}, AutoIdempotency: true})
	var visitors sync.WaitGroup
	for range 20 {
		visitors.Go(func() {
			if err := run(t.Context(), c, []string{"/"}, &bytes.Buffer{}); err != nil {
				t.Error(err)
			}
		})
	}
	visitors.Wait()
	var out bytes.Buffer
	if err := run(t.Context(), c, []string{"/"}, &out); err != nil || !bytes.HasSuffix(out.Bytes(), []byte(" today, 21 in all\n")) {
		t.Errorf("%s%v", &out, err)
	}
}
