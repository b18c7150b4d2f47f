package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestNewestPatchedProgramsAndThoseInUseAreKept(t *testing.T) {
	directory := t.TempDir()
	for age, program := range []int{0, 1, 2, 3, 1, 4, 5} {
		own := must(patchedCache(directory, fmt.Sprint(program)))
		defer own.Close()
		if program != 0 { // that one stays in use
			own.Close()
		}
		if err := os.Chtimes(own.Name(), time.Time{}, time.Unix(int64(1+age), 0)); err != nil {
			t.Fatal(err)
		}
	}
	for program := range 6 {
		if _, err := os.Stat(filepath.Join(directory, fmt.Sprint(program))); (err == nil) != (program != 2) {
			t.Errorf("program %d: %v", program, err)
		}
	}
}
