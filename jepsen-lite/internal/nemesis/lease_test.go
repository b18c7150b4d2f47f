package nemesis

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
)

// fakeLeases fails where it has an error.
type fakeLeases struct{ transfer, successor error }

func (fakeLeases) Extend(string)                                 {}
func (l fakeLeases) Transfer(context.Context, string, int) error { return l.transfer }
func (l fakeLeases) Successor(context.Context, string, int) (string, error) {
	return "n2", l.successor
}

// TestLongLeaseNeedsTwoLeaders also checks that the node gets its normal lease back in each case.
func TestLongLeaseNeedsTwoLeaders(t *testing.T) {
	for leases, want := range map[fakeLeases]error{
		{}:                      nil,
		{transfer: ErrNoProof}:  ErrNoProof,
		{successor: ErrNoProof}: ErrNoProof,
	} {
		target, all := fakeCluster(false)
		target.Leases, target.Network = leases, &fakeNetwork{}
		s, err := cutWithLongLease(t.Context(), target, Injection{Draw: rand.New(rand.NewPCG(1, 1))})
		if !errors.Is(err, want) || (s.Proof != "") != (want == nil) {
			t.Errorf("%+v: proof %q, %v", leases, s.Proof, err)
		}
		if _, err := s.Heal(t.Context()); err != nil || strings.Join(all[1].calls, " ") != "kill start kill start" {
			t.Errorf("%+v: healed: %v, %v", leases, all[1].calls, err)
		}
	}
}
