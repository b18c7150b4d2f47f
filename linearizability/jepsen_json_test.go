package linearizability

import (
	"reflect"
	"strings"
	"testing"
)

const (
	jsonRead   = `{"process":0,"type":"invoke","f":"read","value":null}`
	jsonEvents = `{"process":0,"type":"invoke","f":"write","value":["k","a"],"time":10}
{"process":"nemesis","type":"info","f":"kill","value":null,"time":20}
{"process":0,"type":"ok","f":"write","value":["k","a"],"time":30}
{"process":1,"type":"invoke","f":"cas","value":["k",["a",9007199254740993]]}
{"process":2,"type":"invoke","f":"write","key":7,"value":{"b":true,"a":"\u00e9"}}
{"process":1,"type":"info","f":"cas","error":["timeout",{}]}
{"process":2,"type":"ok","f":"write","key":7,"value":{"a":"é","b":true}}`
	sameInEDN = `{:process 0 :type :invoke :f :write :value ["k" "a"] :time 10}
{:process :nemesis :type :info :f :kill :value nil :time 20}
{:process 0 :type :ok :f :write :value ["k" "a"] :time 30}
{:process 1 :type :invoke :f :cas :value ["k" ["a" 9007199254740993]]}
{:process 2 :type :invoke :f :write :key 7 :value {"a" "é" "b" true}}
{:process 1 :type :info :f :cas}
{:process 2 :type :ok :f :write :key 7 :value {"a" "é" "b" true}}`
)

func jsonForms() map[string]string {
	array := "[" + strings.ReplaceAll(jsonEvents, "\n", ",") + "]"
	return map[string]string{
		"lines":           jsonEvents,
		"array":           array,
		"indented":        "\n" + strings.NewReplacer("{", "\r\n {\r\n  ", ":", " : ").Replace(array) + "\n",
		"byte order mark": "\xef\xbb\xbf" + array,
	}
}

func TestJepsenJSONGivesTheSameHistoryAsEDN(t *testing.T) {
	want, err := ReadEDN(strings.NewReader(sameInEDN))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range jsonForms() {
		if !IsJepsenJSON([]byte(text)) {
			t.Errorf("%s: not recognized", name)
		}
		if h, err := ReadJepsenJSON(strings.NewReader(text)); err != nil || !reflect.DeepEqual(h, want) {
			t.Errorf("%s: %v\ngot  %+v\nwant %+v", name, err, h, want)
		}
	}
}

func TestJepsenJSONIsToldFromOtherFormats(t *testing.T) {
	for beginning, want := range map[string]bool{
		`[{"value":[1,{}],"type":"info","err`:     true,
		`{"format":"kvorum-history","version":1}`: false,
		`{"op":"get","_jepsen":{"type":"ok"}}`:    false,
		`{"op":"get"}` + "\n" + jsonRead:          false,
		`{"type":"get","key":"x"}`:                false,
		`{"type":["ok"]}`:                         false,
		`[{:type :invoke}]`:                       false,
		`[]`:                                      false,
		``:                                        false,
	} {
		if IsJepsenJSON([]byte(beginning)) != want {
			t.Errorf("%s: want %v", beginning, want)
		}
	}
}

func TestErrorsInJepsenJSON(t *testing.T) {
	const ok = `{"process":0,"type":"ok","f":"read","value":`
	for _, c := range []struct{ text, want string }{
		{ok + `1}`, "unexpected EOF"},
		{ok + `[1`, "unexpected EOF"},
		{ok + `1},]`, "invalid JSON"},
		{ok + `}]`, "invalid JSON"},
		{ok + `nil}]`, "invalid JSON"},
		{ok + `1}] end`, "invalid JSON"},
		{ok + `1,"value":2}]`, `"value" occurs twice`},
		{ok + `"\ud800"}]`, "not valid Unicode"},
		{ok + "[\"\xff\"]}]", "not valid Unicode"},
		{ok + strings.Repeat("[", 100), "nested deeper"},
		{`7]`, "must be an object"},
		{`[]]`, "must be an object"},
		{`{"process":"1","type":"invoke","f":"read"}]`, `:process "1" is neither`},
		{`{"process":0,"type":"done","f":"read"}]`, ":type :done is none of"},
		{jsonRead + "]", "before its last one has completed"},
	} {
		_, err := ReadJepsenJSON(strings.NewReader("[" + jsonRead + ",\n" + c.text))
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%.70s: got %v, want line 2 and %q", c.text, err, c.want)
		}
	}
}

func FuzzReadJepsenJSON(f *testing.F) {
	for _, text := range jsonForms() {
		f.Add(text)
	}
	f.Add(`{"type":"invoke","f":"read"} {"type":"ok","f":"read","value":1}`)
	f.Fuzz(func(t *testing.T, text string) {
		if IsJepsenJSON([]byte(text)) {
			if _, err := ReadHistory(strings.NewReader(text), Register); err == nil {
				t.Fatal("a history in our own format was taken for one of Jepsen")
			}
		}
		if h, err := ReadJepsenJSON(strings.NewReader(text)); err == nil {
			mustBeWritable(t, h)
		}
	})
}
