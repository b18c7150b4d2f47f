//go:build integration

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestBashCompletesCommandsAndFlags requests completions from a real bash.
func TestBashCompletesCommandsAndFlags(t *testing.T) {
	t.Parallel()
	directory := t.TempDir()
	if err := os.Symlink(ownProgram(t), filepath.Join(directory, "kvorum")); err != nil {
		t.Fatal(err)
	}
	script, _, _ := kvorum(t, "", "completion", "bash")
	var all strings.Builder
	all.WriteString(script)
	tests := [][2]string{ // the typed line, and what bash inserts in place of the last word
		{"kvorum pu", "put"},
		{"kvorum cluster s", "settings snapshot split status"},
		{"kvorum completion ", "bash fish zsh"},
		{"kvorum put k v --if", "--if-absent --if-present --if-revision"},
		{"kvorum get k --consistency=s", "stale"},
		{"kvorum get k --consistency ", "bounded linearizable stale"},
		{"kvorum --endpoint host:80 cluster tr", "transfer-leader"},
		{"kvorum import /etc/host", ""}, // bash itself completes file names
	}
	for _, test := range tests {
		// Readline splits the line like this before it calls the function.
		all.WriteString(`
line='` + test[0] + `'
COMP_WORDS=($(sed 's/\([=:]\)/ \1 /g' <<< "$line")); [[ $line == *' ' ]] && COMP_WORDS+=('')
COMP_CWORD=$((${#COMP_WORDS[@]} - 1)) COMP_LINE=$line COMP_POINT=${#line} COMPREPLY=()
_kvorum; printf '%s\n' "${COMPREPLY[@]}" | sort | paste -sd ' '
`)
	}
	out, err := shell(t, "bash", all.String(), "PATH="+directory+":"+os.Getenv("PATH"), actAsProgram+"=1")
	if err != nil {
		t.Fatal(err, out)
	}
	got := strings.Split(out, "\n")
	for i, test := range tests {
		if got[i] != test[1] {
			t.Errorf("%q: bash offers %q, want %q", test[0], got[i], test[1])
		}
	}
}
