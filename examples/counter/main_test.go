package main

import (
	"bytes"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/kvorumtest"
)

func TestEachVisitCountsOnce(t *testing.T) {
	c := kvorumtest.Start(t)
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
	err := run(t.Context(), c, []string{"/"}, &out)
	if err != nil || !bytes.HasSuffix(out.Bytes(), []byte(" today, 21 in all\n")) {
		t.Errorf("%s%v", &out, err)
	}
}
