package importer

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestSourceReadsLines(t *testing.T) {
	s := newSource(strings.NewReader("a\n\nb c\r\n"+strings.Repeat("k", 1025)+"\nend"), true)
	want := []struct {
		key, value string
		end        int64
		bad        bool
	}{{"a", "1", 2, false}, {"b c", "3", 8, false}, {"", "", 1034, true}, {"end", "5", 1037, false}}
	for _, w := range want {
		line, err := s.next()
		var bad *badLine
		if errors.As(err, &bad) != w.bad || line.end != w.end {
			t.Fatalf("%+v, %v; want %+v", line, err, w)
		}
		if !w.bad && (string(line.key) != w.key || string(line.value) != w.value) {
			t.Fatalf("%q %q, want %+v", line.key, line.value, w)
		}
	}
	if _, err := s.next(); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
}

// TestByteOrderMarkIsSkipped checks that the byte order mark that Windows programs write is not
// part of the first key.
func TestByteOrderMarkIsSkipped(t *testing.T) {
	line, err := newSource(strings.NewReader("\ufeffada\r\n\ufeffeve"), true).next()
	if err != nil || string(line.key) != "ada" || line.end != 8 {
		t.Errorf("%+v %v", line, err)
	}
	for _, text := range []string{"\xff\xfea\x00\r\x00\n\x00", "\xfe\xff\x00a\x00\n"} {
		_, err := newSource(strings.NewReader(text), true).next()
		if err == nil || !strings.Contains(err.Error(), "UTF-16") {
			t.Errorf("%q: %v", text, err)
		}
	}
	if line, err := newSource(strings.NewReader("\xff\xfeab\n"), true).next(); err != nil ||
		string(line.key) != "\xff\xfeab" {
		t.Errorf("bytes that are no text: %q %v", line.key, err)
	}
}

// FuzzSource checks for any input that there is no panic, that offsets and line numbers only grow,
// and that a resumed source continues with the same line.
func FuzzSource(f *testing.F) {
	f.Add("a\nb\n", true)
	f.Add(`{"key":"a"}`+"\n{", false)
	f.Add("\r\n\r\n\xff\x00", true)
	f.Fuzz(func(t *testing.T, text string, asLines bool) {
		s := newSource(strings.NewReader(text), asLines)
		var state State
		for {
			line, err := s.next()
			var bad *badLine
			if err != nil && !errors.As(err, &bad) {
				break
			}
			if line.number <= state.Line || line.end <= state.Offset || line.end > int64(len(text)) {
				t.Fatalf("%+v after %+v", line, state)
			}
			resumed := newSource(strings.NewReader(text), asLines)
			if err := resumed.resume(state); err != nil {
				t.Fatal(err)
			}
			again, _ := resumed.next()
			if again.number != line.number || again.end != line.end || string(again.key) != string(line.key) {
				t.Fatalf("resumed: %+v, want %+v", again, line)
			}
			state.Line, state.Offset = line.number, line.end
			state.HeadBytes, state.HeadSum = s.headSum(state.Offset)
		}
	})
}

// TestPlainLinesGetAHint checks that an import of plain text without --lines suggests this flag,
// once.
func TestPlainLinesGetAHint(t *testing.T) {
	s := newSource(strings.NewReader("Ada\nEve\n"), false)
	for i, hint := range []bool{true, false} {
		if _, err := s.next(); err == nil || strings.Contains(err.Error(), "--lines") != hint {
			t.Errorf("line %d: %v", i+1, err)
		}
	}
}

// TestLineCutByReadErrorIsNotImported checks that the beginning of a line does not become a key.
func TestLineCutByReadErrorIsNotImported(t *testing.T) {
	failure := errors.New("input/output error")
	line, err := newSource(io.MultiReader(strings.NewReader("ad"), iotest.ErrReader(failure)), true).next()
	if !errors.Is(err, failure) {
		t.Errorf("got the key %q and the error %v, want %v", line.key, err, failure)
	}
}
