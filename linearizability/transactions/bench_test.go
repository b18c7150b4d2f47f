package transactions

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
)

// long is a history with many transactions: up to 32 overlap, and 2 % have no reply.
func long(m Model, defects ...defect) History {
	e := execution{
		model:        m,
		draw:         rand.New(rand.NewPCG(1, 0)).IntN,
		transactions: 100_000,
		operations:   6,
		keys:         50,
		overlap:      16,
		lost:         2,
		defects:      defects,
	}
	if m == Lists {
		e.keys = 5_000 // so that lists stay short
	}
	return e.run()
}

func BenchmarkCheck(b *testing.B) {
	for _, c := range []struct {
		model   Model
		defects []defect
		want    Verdict
	}{
		{Revisions, nil, StrictlySerializable},
		{Lists, nil, StrictlySerializable},
		{Registers, nil, StrictlySerializable},
		{Revisions, []defect{staleRead}, Violation},
		{Registers, []defect{staleRead}, Violation},
	} {
		h := long(c.model, c.defects...)
		b.Run(fmt.Sprintf("%s/%s", c.model, c.want), func(b *testing.B) {
			for b.Loop() {
				if r := Check(h); r.Verdict != c.want {
					b.Fatal(r.Verdict, r.Reasons, r.Findings)
				}
			}
		})
	}
}

func BenchmarkRead(b *testing.B) {
	h := long(Revisions)
	var file bytes.Buffer
	w := NewWriter(&file, h.Model)
	for _, t := range h.Transactions {
		if err := w.Write(t); err != nil {
			b.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if _, err := ReadHistory(bytes.NewReader(file.Bytes())); err != nil {
			b.Fatal(err)
		}
	}
}
