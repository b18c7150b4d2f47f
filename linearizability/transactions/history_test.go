package transactions

import (
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func TestWriteAndReadBack(t *testing.T) {
	for _, m := range models() {
		for seed := range uint64(50) {
			e := execution{
				model:        m,
				draw:         rand.New(rand.NewPCG(seed, 2)).IntN,
				transactions: 20,
				operations:   4,
				keys:         3,
				overlap:      2,
				lost:         20,
				deletes:      20,
			}
			h := e.run()
			h.Transactions[0].Node = "s0n1"
			h.Transactions[0].Operations[0].Key = "\xff"
			written := text(t, h, Report{})
			got, err := ReadHistory(strings.NewReader(written))
			if err != nil {
				t.Fatal(err)
			}
			for i := range h.Transactions {
				want := &h.Transactions[i]
				if want.Outcome != Applied { // then reads are not written
					want.Operations = withoutReads(want.Operations)
				}
				for j := range got.Transactions[i].Operations {
					if o := &got.Transactions[i].Operations[j]; m == Lists {
						o.Absent = false // the same as an empty list
					}
				}
			}
			if !reflect.DeepEqual(got, h) {
				t.Fatalf("%s\ngot  %+v\nwant %+v", written, got, h)
			}
		}
	}
}

func withoutReads(all []Operation) []Operation {
	rest := []Operation{}
	for _, o := range all {
		if o.Kind != Read {
			rest = append(rest, o)
		}
	}
	return rest
}

func TestErrorsNameTheLine(t *testing.T) {
	const good = `{"call":1,"return":2,"outcome":"applied","operations":[{"op":"write","key":"x","value":"1",` +
		`"revision":1}]}`
	for _, c := range []struct {
		model Model
		line  string
		want  string
	}{
		{Revisions, `{`, "unexpected end"},
		{Revisions, `{:process 1}`, "--format edn"},
		{Revisions, exampleHeader(Revisions), `unknown member "format"`},
		{Revisions, `{"return":2,"outcome":"applied","operations":[]}`, "call is missing"},
		{Revisions, `{"call":1,"outcome":"applied","operations":[]}`, "needs return"},
		{Revisions, `{"call":1,"return":2,"outcome":"unknown","operations":[]}`, "has no return"},
		{Revisions, `{"call":3,"return":2,"outcome":"applied","operations":[]}`, "before call"},
		{Revisions, `{"call":1,"return":2,"outcome":"fine","operations":[]}`, `outcome "fine"`},
		{Revisions, `{"client":-1,"call":1,"return":2,"outcome":"applied","operations":[]}`, "negative"},
		{Revisions, `{"call":1,"return":2,"outcome":"applied","operation":[]}`, `did you mean "operations"?`},
		{
			Revisions,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"write","key":"x","val":"1"}]}`,
			`unknown member "val"`,
		},
		{
			Revisions,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"write","value":"1"}]}`,
			"operation 1: key is missing",
		},
		{
			Revisions,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"write","key":"x","revision":1}]}`,
			"write needs value",
		},
		{
			Revisions,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"write","key":"x","value":"1"}]}`,
			"needs its revision",
		},
		{
			Revisions,
			`{"call":1,"outcome":"unknown","operations":[{"op":"write","key":"x","value":"1","revision":3}]}`,
			"was applied, but the outcome is unknown",
		},
		{
			Revisions,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"read","key":"x","value":"1"}]}`,
			"contradicts what was read",
		},
		{
			Revisions,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"read","key":"x","revision":1}]}`,
			"contradicts what was read",
		},
		{Revisions, `{"call":1,"return":2,"outcome":"applied","operations":[{"op":"cas","key":"x"}]}`, "op is none of"},
		{
			Revisions,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"append","key":"x","value":"1"}]}`,
			`"model":"lists"`,
		},
		{
			Revisions,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"read","key":"x","list":["1"]}]}`,
			"only the model lists has lists",
		},
		{
			Revisions,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"delete","key":"x","value":"1"}]}`,
			"a delete has no value",
		},
		{
			Lists,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"write","key":"x","value":"1"}]}`,
			"has only read and append",
		},
		{
			Lists,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"read","key":"x","value":"1"}]}`,
			"has list and no value",
		},
		{
			Registers,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"delete","key":"x"}]}`,
			"can't check deletes",
		},
		{
			Registers,
			`{"call":1,"return":2,"outcome":"applied","operations":[{"op":"write","key":"x","value":"1",` +
				`"revision":3}]}`,
			"has no revisions",
		},
	} {
		file := exampleHeader(c.model) + "\n\n" + c.line + "\n"
		_, err := ReadHistory(strings.NewReader(file))
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "line 3") {
			t.Errorf("%s: got %v, want line 3 and %q", c.line, err, c.want)
		}
	}
	for header, want := range map[string]string{
		"":   "the file is empty",
		good: "the first line must be a header",
		`{"format":"kvorum-history","version":1}`:                              `format "kvorum-history" is not`,
		`{"format":"kvorum-transactions","version":2,"model":"lists"}`:         "version 2",
		`{"format":"kvorum-transactions","version":1}`:                         "model",
		`{"format":"kvorum-transactions","version":1,"modle":"lists"}`:         `did you mean "model"?`,
		`{"format":"kvorum-transactions","version":1,"model":"counters"}` + "": `model "counters" is none of`,
	} {
		if _, err := ReadHistory(strings.NewReader(header)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", header, err, want)
		}
	}
}

// A Writer refuses what a Reader would refuse.
func TestWriterValidates(t *testing.T) {
	w := NewWriter(io.Discard, Registers)
	err := w.Write(Transaction{Outcome: Applied, Return: NoReturn})
	if err == nil || !strings.Contains(err.Error(), "needs return") {
		t.Error(err)
	}
	if err := NewWriter(io.Discard, "").Write(Transaction{Outcome: Unknown, Return: NoReturn}); err == nil {
		t.Error("a writer without a model")
	}
}

func TestUnusableHistoriesAreUndecided(t *testing.T) {
	applied := func(client int, operations ...Operation) Transaction {
		return Transaction{Client: client, Return: 1, Outcome: Applied, Operations: operations}
	}
	for want, h := range map[string]History{
		"nothing was checked":  {Model: Lists},
		"is none of revisions": {},
		"before call":          {Model: Lists, Transactions: []Transaction{{Call: 1, Outcome: Applied}}},
		"x=1 was written several times, so nobody": {
			Model: Registers,
			Transactions: []Transaction{
				applied(1, Operation{Kind: Write, Key: "x", Value: "1"}),
				applied(2, Operation{Kind: Write, Key: "x", Value: "1"}),
				applied(3, Operation{Kind: Read, Key: "x", Value: "1"}),
			},
		},
	} {
		r := Check(h)
		if r.Verdict != Undecided || len(r.Reasons) != 1 || !strings.Contains(r.Reasons[0], want) {
			t.Errorf("%s: %s %v", want, r.Verdict, r.Reasons)
		}
	}
}

func TestHistoriesOfTransactionsAreRecognized(t *testing.T) {
	for beginning, want := range map[string]bool{
		exampleHeader(Lists) + "\n{": true,
		`{"format":"kvorum-history","version":1}` + "\n{\"kvorum-transactions\"": false,
		`{:process 0, :type :invoke, :f :txn, :value []}`:                        true,
		`{:process 0, :type :invoke, :value [[:append 5 1]]}`:                    true,
		`{:process 0, :type :invoke, :f :write, :value [:r 1]}`:                  false,
		`[{"type":"invoke","f": "txn","value":[]}`:                               true,
		`{"type":"invoke","value":[["append",5,1]]}`:                             true,
		`{"type":"invoke","f":"write","value":":f :txn"}`:                        false,
		`{"op":"get","_from":{"f":"txn"}}`:                                       false,
		"":                                                                       false,
	} {
		if Recognize([]byte(beginning)) != want {
			t.Errorf("%s: want %v", beginning, want)
		}
	}
}

// Whatever can be read can be written, checked and reported.
func FuzzReadHistory(f *testing.F) {
	for seed, m := range models() {
		e := execution{
			model:        m,
			draw:         rand.New(rand.NewPCG(uint64(seed), 3)).IntN,
			transactions: 6,
			operations:   3,
			keys:         2,
			overlap:      2,
			lost:         20,
			deletes:      20,
			defects:      []defect{staleRead},
		}
		f.Add(text(f, e.run(), Report{}))
	}
	f.Fuzz(func(t *testing.T, file string) {
		h, err := ReadHistory(strings.NewReader(file))
		if err == nil {
			checkAll(t, h)
		}
	})
}

func FuzzReadEDN(f *testing.F) {
	f.Add(`{:type :invoke :f :write :value [[:w x 1]]} {:type :ok :f :write :value [[:w x 1]]}`)
	f.Add(`[{:process 0 :type :invoke :f :txn :value [[:append 5 1] [:r 5 nil]]} {:process 0 :type :ok :f :txn ` +
		`:value [[:append 5 1] [:r 5 [1]]]}]`)
	f.Add(`{:process 0 :type :invoke :f :txn :value [[:w x 1] [:r y]]} {:process 0 :type :ok :f :txn :value [[:w ` +
		`x 1] [:r y 2]]}`)
	f.Fuzz(func(t *testing.T, file string) {
		h, err := ReadEDN(strings.NewReader(file))
		if err == nil {
			checkAll(t, h)
		}
	})
}

func FuzzReadJepsenJSON(f *testing.F) {
	for _, c := range sameHistories {
		f.Add(c.json)
	}
	f.Fuzz(func(t *testing.T, file string) {
		h, err := ReadJepsenJSON(strings.NewReader(file))
		if err == nil {
			checkAll(t, h)
		}
	})
}

func checkAll(t *testing.T, h History) {
	r := Check(h)
	if (r.Verdict == Violation) != (len(r.Findings) > 0) ||
		(r.Verdict == Undecided) != (len(r.Findings) == 0 && len(r.Reasons) > 0) {
		t.Fatalf("%+v", r)
	}
	if err := errors.Join(writePage(io.Discard, h, r), r.WriteSummary(io.Discard, h)); err != nil {
		t.Fatal(err)
	}
	again, err := ReadHistory(strings.NewReader(text(t, h, Report{})))
	if err != nil || len(again.Transactions) != len(h.Transactions) {
		t.Fatal(err)
	}
	if verdict := Check(again).Verdict; verdict != r.Verdict {
		t.Fatalf("%s, but after writing and reading %s", r.Verdict, verdict)
	}
}
