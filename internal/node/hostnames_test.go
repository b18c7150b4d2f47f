package node

import (
	"slices"
	"testing"
)

func TestLoopbackNames(t *testing.T) {
	table := "127.0.0.1\tlocalhost kv.test # a.comment\n127.0.1.1 box.lan.example box\n::1 six.example\n\n#127.0.0.1 not.this\n10.0.0.5 far.example\n0.0.0.0 blocked.example\nnonsense x.example\n127.0.0.1"
	want := []string{"localhost", "kv.test", "box.lan.example", "box", "six.example"}
	if got := loopbackNames(table); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
