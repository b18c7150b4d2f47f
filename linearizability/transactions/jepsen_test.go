package transactions

import (
	"reflect"
	"strings"
	"testing"
)

func TestReadEDN(t *testing.T) {
	h, err := ReadEDN(strings.NewReader(`
{:process 0, :type :invoke, :f :txn, :value [[:append 5 1] [:r 5 nil] [:r :y nil]], :time 10}
{:process 1, :type :invoke, :f :txn, :value [[:append 5 2]], :time 20}
{:process :nemesis, :type :info, :f :kill, :value nil, :time 25}
{:process 2, :type :invoke, :f :txn, :value [[:append 5 3]], :time 30}
{:process 0, :type :ok, :f :txn, :value [[:append 5 1] [:r 5 [2 1]] [:r :y nil]], :time 40}
{:process 1, :type :info, :f :txn, :value [[:append 5 2]], :time 50, :error :timeout}
{:process 2, :type :fail, :f :txn, :value [[:append 5 3]], :time 60}`))
	want := History{Lists, []Transaction{
		{
			Client:  0,
			Call:    10,
			Return:  40,
			Outcome: Applied,
			Operations: []Operation{
				{Kind: Append, Key: "5", Value: "1"},
				{Kind: Read, Key: "5", List: []string{"2", "1"}},
				{Kind: Read, Key: ":y", Absent: true},
			},
		},
		{
			Client:     1,
			Call:       20,
			Return:     NoReturn,
			Outcome:    Unknown,
			Operations: []Operation{{Kind: Append, Key: "5", Value: "2"}},
		},
		{
			Client:     2,
			Call:       30,
			Return:     60,
			Outcome:    NotApplied,
			Operations: []Operation{{Kind: Append, Key: "5", Value: "3"}},
		},
	}}
	if err != nil || !reflect.DeepEqual(h, want) {
		t.Errorf("%v\ngot  %+v\nwant %+v", err, h, want)
	}
}

func TestErrorsInEDN(t *testing.T) {
	const begin = "{:process 0 :type :invoke :f :txn :value [[:w x 1]]}\n"
	for _, c := range []struct{ text, want string }{
		{begin + begin, "line 2: process 0 begins a transaction before its last one has ended"},
		{"{:process 0 :type :ok :f :txn :value []}", "has not begun"},
		{begin + "{:process 0 :type :ok :f :txn :value [[:w x 2]]}", "did not begin the transaction that it ends"},
		{begin + "{:process 1 :type :invoke :f :txn :value [[:append x 1]]}", "both :w and :append"},
		{"{:process 0 :type :invoke :f :write :value 1}", ":f :write is not :txn"},
		{"{:process 0 :type :invoke :f :add :value [[:w x 1]]}", ":f :add is not :txn"},
		{"{:process 0 :type :invoke :f :read :value [1 2]}", "1 is no operation"},
		{"{:process 0 :type :invoke :f :txn :value [[:read x nil]]}", "leave out the initial values"},
		{"{:process 0 :type :invoke :f :txn :value [[:write x 1]]}", "leave out the initial values"},
		{"{:process 0 :type :invoke :f :txn :value 1}", "must be a list"},
		{"{:process 0 :type :invoke :f :txn :value [[:cas x 1]]}", ":cas is none of :r, :w, :append"},
		{"{:process 0 :type :invoke :f :txn :value [[:w x]]}", "is no operation"},
		{
			"{:process 0 :type :invoke :f :txn :value [[:append x 1] [:r x nil]]}{:process 0 :type :ok :f :txn " +
				":value [[:append x 1] [:r x 1]]}",
			"has list and no value",
		},
	} {
		if _, err := ReadEDN(strings.NewReader(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.text, err, c.want)
		}
	}
}

var sameHistories = []struct{ name, json, edn string }{
	{
		"lists in an array",
		`[{"process":3,"type":"invoke","f":"txn","value":[["append",5,1],["r",5,null]]},
		  {"process":3,"type":"ok","f":"txn","value":[["append",5,1],["r",5,[1]]]}]`,
		`{:process 3 :type :invoke :f :txn :value [[:append 5 1] [:r 5 nil]]}
		 {:process 3 :type :ok :f :txn :value [[:append 5 1] [:r 5 [1]]]}`,
	},
	{
		"registers in lines",
		`{"process":3,"type":"invoke","value":[["w","r","w"],["r","y"]]}
		 {"process":3,"type":"ok","value":[["w","r","w"],["r","y",null]]}`,
		`{:process 3 :type :invoke :value [[:w "r" "w"] [:r "y"]]}
		 {:process 3 :type :ok :value [[:w "r" "w"] [:r "y" nil]]}`,
	},
	{
		"named read and write, without process",
		`{"type":"invoke","f":"write","value":[["w",7,1]]} {"type":"info","f":"write"}
		 {"type":"invoke","f":"read","value":[["r",7,null]]} {"type":"ok","f":"read","value":[["r",7,1]]}`,
		`{:process 0 :type :invoke :f :txn :value [[:w 7 1]]} {:process 0 :type :info :f :txn}
		 {:process 0 :type :invoke :f :txn :value [[:r 7 nil]]} {:process 0 :type :ok :f :txn :value [[:r 7 1]]}`,
	},
}

func TestJepsenJSONGivesTheSameHistoryAsEDN(t *testing.T) {
	for _, c := range sameHistories {
		want, err := ReadEDN(strings.NewReader(c.edn))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if h, err := ReadJepsenJSON(strings.NewReader(c.json)); err != nil || !reflect.DeepEqual(h, want) {
			t.Errorf("%s: %v\ngot  %+v\nwant %+v", c.name, err, h, want)
		}
	}
}
