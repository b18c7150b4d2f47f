//go:build go1.25

package client

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// TestTransactionAfterLostReply: reads are sent again as they are, so that their results are there.
// Writes are sent again only with an idempotency key.
func TestTransactionAfterLostReply(t *testing.T) {
	get, put := OpGet("a"), OpPut("a", nil)
	for name, test := range map[string]struct {
		request Transaction
		hasID   bool
	}{
		"reads":  {Transaction{Then: []Op{get}}, false},
		"writes": {Transaction{Then: []Op{put}}, true},
		"writes in else": {
			Transaction{Then: []Op{get}, Else: []Op{put}}, true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, s := serve(t, nil, hangUp, value(`{"succeeded":true,"results":[]}`))
			reply, err := c.Transact(testContext(t), test.request)
			if !reply.Succeeded {
				t.Errorf("%+v, %v", reply, err)
			}
			for _, r := range s.requests() {
				if has := r.header.Get(wire.HeaderWriteID) != ""; has != test.hasID {
					t.Errorf("it has a write id: %t", has)
				}
			}
		})
	}
}

// TestTransactionRefusedAfterLostReply: several shards refuse a transaction without a record. So
// the first attempt may still be executed.
func TestTransactionRefusedAfterLostReply(t *testing.T) {
	c, _ := serve(t, nil, hangUp, problem(wire.CodeNotANumber))
	_, err := c.Transact(testContext(t), Transaction{
		Then: []Op{OpIncrement("a", 1)},
	}, IdempotencyKey("k"))
	if !errors.Is(err, ErrUnknownOutcome) {
		t.Errorf("%v, want an unknown outcome", err)
	}
}

// TestRepeatedTransactionIsRefused: the same holds for the attempt of an earlier call.
func TestRepeatedTransactionIsRefused(t *testing.T) {
	c, _ := serve(t, nil, problem(wire.CodeNumberRange), problem(wire.CodeValueTooLarge), problem(wire.CodeNumberRange))
	increment := Transaction{Then: []Op{OpIncrement("a", 1, Max(0))}}
	for range 2 {
		if _, err := c.Transact(testContext(t), increment, IdempotencyKey("k")); OutcomeOf(err) != wire.Unknown {
			t.Errorf("%v, want an unknown outcome", err)
		}
	}
	_, err := c.Transact(testContext(t), increment, IdempotencyKey("k"), OnlyThisCall())
	if OutcomeOf(err) != wire.NotApplied {
		t.Errorf("with OnlyThisCall: %v, want not applied", err)
	}
}
