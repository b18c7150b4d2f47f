//go:build go1.25

package client

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

func TestTransactionIsSentInTheUnitsOfTheAPI(t *testing.T) {
	c, s := serve(t, nil, value(`{"succeeded":false}`))
	_, err := c.Transact(testContext(t), Transaction{
		If: []Comparison{
			KeyAbsent("a"), KeyPresent("b"), RevisionIs("c", 7), ValueIs("d", nil),
			NumberAbove("e", 0), NumberBelow("f", -1),
		},
		Then: []Op{
			OpPut("a", []byte("1"), TTL(30*time.Second)),
			OpIncrement("b", 0, Max(5), TTL(1500*time.Microsecond)),
			OpSetExpiry("c", time.Minute),
			OpSetExpiry("d", 0),
		},
		Else: []Op{OpGet("a"), OpDelete("b"), OpSetDeadline("c", time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC))},
	})
	const want = `{"compare":[{"key":"a","absent":true},{"key":"b","present":true},{"key":"c","revision":7},` +
		`{"key":"d","value":""},{"key":"e","greater":0},{"key":"f","less":-1}],` +
		`"then":[{"op":"put","key":"a","value":"1","ttl_ms":30000},` +
		`{"op":"increment","key":"b","ttl_ms":2,"by":0,"max":5},` +
		`{"op":"expiry","key":"c","ttl_ms":60000},{"op":"expiry","key":"d"}],` +
		`"else":[{"op":"get","key":"a"},{"op":"delete","key":"b"},` +
		`{"op":"expiry","key":"c","expires_at":"2030-01-02T03:04:05Z"}]}`
	if got := s.requests()[0].body; err != nil || got != want {
		t.Errorf("got %s\nwant %s\n%v", got, want, err)
	}
}

// TestInvalidOperationIsNotSent: it fails a whole transaction, but only its own result in a batch.
func TestInvalidOperationIsNotSent(t *testing.T) {
	for name, invalid := range map[string]Op{
		"an empty operation":    {},
		"an empty key":          OpGet(""),
		"a TTL in milliseconds": OpPut("k", nil, TTL(30_000)),
		"a TTL of 0":            OpPut("k", nil, TTL(0)),
		"two expiries":          OpSetExpiry("k", time.Hour, TTL(time.Hour)),
		"revision 0":            OpDelete("k", IfRevision(0)),
	} {
		c, s := serve(t, nil, lines(false, result(0, wire.Applied, ""), end(1, "")))
		_, err := c.Transact(testContext(t), Transaction{Else: []Op{invalid}})
		if !errors.Is(err, ErrInvalidRequest) || len(s.requests()) > 0 {
			t.Errorf("%s in a transaction: %v", name, err)
		}
		results, err := c.Batch(testContext(t), []Op{invalid, OpPut("valid", nil)})
		if err != nil || !errors.Is(results[0].Err, ErrInvalidRequest) || results[0].Outcome != wire.NotApplied ||
			results[1].Err != nil || results[1].Key != "valid" || strings.Count(s.requests()[0].body, "\n") != 1 {
			t.Errorf("%s in a batch: %v, %v", name, results, err)
		}
	}
}

func TestResultsOfATransaction(t *testing.T) {
	const put = `{"status":201,"outcome":"applied","revision":3}`
	const sum = `{"status":200,"outcome":"applied","value":"-5"}`
	failed := func(code wire.Code) string {
		return fmt.Sprintf(`{"status":%d,"outcome":"applied","problem":{"code":%q}}`, wire.Codes[code].Status, code)
	}
	for name, test := range map[string]struct {
		results        []string
		ofSum, ofValue error
	}{
		"an empty value":   {[]string{put, sum, `{"status":200,"outcome":"applied","value":""}`}, nil, nil},
		"an absent key":    {[]string{put, sum, failed(wire.CodeNotFound)}, nil, ErrNotFound},
		"a value not kept": {[]string{put, sum, failed(wire.CodeValueNotKept)}, nil, ErrValueNotKept},
		"no results":       {nil, ErrValueNotKept, ErrValueNotKept},
	} {
		c, _ := serve(t, nil, value(`{"succeeded":true,"results":[`+strings.Join(test.results, ",")+`]}`))
		operations := []Op{OpPut("a", nil), OpIncrement("b", 1), OpGet("c")}
		got, err := c.Transact(testContext(t), Transaction{Then: operations})
		if err != nil || len(got.Results) != 3 || got.Results[0].Err != nil {
			t.Fatalf("%s: %v, %v", name, got, err)
		}
		if _, err := got.Results[0].Value(); err == nil {
			t.Errorf("%s: a put has a value", name)
		}
		if n, err := got.Results[1].Sum(); !errors.Is(err, test.ofSum) || (err == nil && n != -5) {
			t.Errorf("%s: the sum is %d: %v", name, n, err)
		}
		_, err = got.Results[2].Value()
		if !errors.Is(err, test.ofValue) || errors.Is(err, ErrNotFound) != (test.ofValue == ErrNotFound) ||
			OutcomeOf(err) != wire.Applied {
			t.Errorf("%s: the value has the error %v", name, err)
		}
	}
}

// TestMissingResultsOfABatchHaveTheirOwnOutcomes: the error of the batch has an unknown outcome.
func TestMissingResultsOfABatchHaveTheirOwnOutcomes(t *testing.T) {
	c, s := serve(t, nil, hangUp, bare(http.StatusBadRequest))
	results, _ := c.Batch(testContext(t), []Op{OpPut("a", nil), OpGet("b")})
	var write *Error
	if !errors.As(results[0].Err, &write) || write.Outcome != wire.Unknown ||
		!strings.Contains(s.requests()[0].body, write.WriteID.String()) {
		t.Errorf("the write: %v", results[0])
	}
	if _, err := results[1].Value(); !errors.Is(err, ErrNotApplied) || errors.Is(err, ErrUnknownOutcome) {
		t.Errorf("the read: %v", err)
	}
}
