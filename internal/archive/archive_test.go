package archive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/kvorum/kvorum/client/wire"
)

func entries() []wire.Entry {
	return []wire.Entry{
		{Key: []byte("a"), Value: []byte("1"), Revision: 7},
		{Key: []byte("\x00\xff"), Value: []byte{}, Revision: 1},
		{Key: []byte(`{"complete":`), Value: bytes.Repeat([]byte("<"), 3*wire.LargeValue), Revision: 9},
		{Key: []byte("b"), Value: bytes.Repeat([]byte{0xfe}, 2*wire.LargeValue), Revision: 2},
	}
}

func written(t *testing.T) string {
	t.Helper()
	var text bytes.Buffer
	w, err := NewWriter(&text, Header{Cluster: "prod", Keys: uint64(len(entries())), HighestRevision: 9})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries() {
		if err := w.Row(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func readAll(text string) (found []wire.Entry, err error) {
	r, err := NewReader(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	for {
		entry, err := r.Next()
		if errors.Is(err, io.EOF) {
			if r.SHA256() == "" || r.Count() != uint64(len(found)) || r.Bytes() != int64(len(text)) {
				return found, fmt.Errorf("%d keys, %d bytes, SHA-256 %q", r.Count(), r.Bytes(), r.SHA256())
			}
			return found, nil
		}
		if err != nil {
			return found, err
		}
		found = append(found, entry)
	}
}

func TestBackupIsReadAsWritten(t *testing.T) {
	found, err := readAll(written(t))
	same := func(a, b wire.Entry) bool {
		return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && a.Revision == b.Revision
	}
	if err != nil || !slices.EqualFunc(found, entries(), same) {
		t.Errorf("%d keys, %v", len(found), err)
	}
}

// TestEveryCutIsNoticed, and every changed byte.
func TestEveryCutIsNoticed(t *testing.T) {
	var text bytes.Buffer
	w, err := NewWriter(&text, Header{Cluster: "c", Keys: 1, HighestRevision: 3})
	if err != nil || w.Row(wire.Entry{Key: []byte("key"), Value: []byte("value"), Revision: 3}) != nil ||
		w.End() != nil {
		t.Fatal(err)
	}
	whole := text.String()
	if _, err := readAll(whole); err != nil {
		t.Fatal(err)
	}
	for i := range len(whole) {
		if _, err := readAll(whole[:i]); err == nil {
			t.Errorf("cut to %d of %d bytes, it passes", i, len(whole))
		}
		changed := []byte(whole)
		changed[i] ^= 1
		if _, err := readAll(string(changed)); err == nil {
			t.Errorf("byte %d was changed, and it passes: %s", i, changed)
		}
	}
}

func TestInvalidBackupsAreExplained(t *testing.T) {
	whole := written(t)
	lines := strings.SplitAfter(whole, "\n")
	var failed bytes.Buffer
	w, err := NewWriter(&failed, Header{})
	if err != nil || w.Fail(wire.Errorf(wire.CodeOverloaded, "no memory").Problem()) != nil {
		t.Fatal(err)
	}
	refused, err := json.Marshal(wire.NewProblem(wire.CodeNoLeader, "shard 1 has no leader"))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		text, want string
		damaged    bool
	}{
		"an error":        {string(refused) + "\n", "shard 1 has no leader", false},
		"empty":           {"", "no backup", false},
		"another file":    {"{}\n", "no backup", false},
		"a listing":       {lines[1], "no backup", false},
		"newer":           {strings.Replace(whole, `"version":1`, `"version":2`, 1), "version 2", false},
		"cut":             {strings.Join(lines[:3], ""), "ends after 2 of 4 keys", false},
		"a key missing":   {lines[0] + strings.Join(lines[2:], ""), "SHA-256", true},
		"a key twice":     {lines[0] + lines[1] + strings.Join(lines[1:], ""), "SHA-256", true},
		"something more":  {whole + "\n", "follows its last line", true},
		"not completed":   {failed.String(), "not completed: no memory", false},
		"no key":          {lines[0] + "{\"value\":\"1\",\"revision\":1}\n", "line 2", true},
		"revision beyond": {lines[0] + "{\"key\":\"a\",\"value\":\"1\",\"revision\":10}\n", "line 2", true},
	} {
		_, err := readAll(c.text)
		if err == nil || !strings.Contains(err.Error(), c.want) || errors.Is(err, ErrDamaged) != c.damaged {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestBrokenConnectionIsNoDamage: the connection may break after the last line, and before its end
// is known.
func TestBrokenConnectionIsNoDamage(t *testing.T) {
	broken := errors.New("connection reset")
	r, err := NewReader(io.MultiReader(strings.NewReader(written(t)), iotest.ErrReader(broken)))
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = r.Next()
	}
	if !errors.Is(err, broken) || errors.Is(err, ErrDamaged) {
		t.Errorf("%v", err)
	}
}
