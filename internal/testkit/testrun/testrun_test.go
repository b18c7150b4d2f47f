package testrun

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestDirectoryIsReplacedOnlyIfOurs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(NewDirectory(path, ".mark"))
	must(os.WriteFile(filepath.Join(path, "old"), nil, 0o600))
	must(NewDirectory(path, ".mark"))
	if _, err := os.Stat(filepath.Join(path, "old")); err == nil {
		t.Error("a file of the earlier run is still there")
	}
	must(os.Remove(filepath.Join(path, ".mark")))
	must(NewDirectory(path, ".mark")) // empty
	must(os.WriteFile(filepath.Join(path, "precious"), nil, 0o600))
	if err := NewDirectory(path, ".other"); err == nil || !strings.Contains(err.Error(), "--out") {
		t.Errorf("a directory that another program wrote: %v", err)
	}
	if _, err := os.Stat(filepath.Join(path, "precious")); err != nil {
		t.Error(err)
	}
}

// TestDirectoryOfARunUnderWayIsRefused starts this test again as a second process. A process may
// replace its own directory, but not that of another running process.
func TestDirectoryOfARunUnderWayIsRefused(t *testing.T) {
	const directory = "KVORUM_TEST_DIRECTORY"
	if path := os.Getenv(directory); path != "" {
		if err := errors.Join(NewDirectory(path, ".mark"), NewDirectory(path, ".mark")); err != nil {
			t.Fatal(err)
		}
		fmt.Println("held")
		_, _ = io.Copy(io.Discard, os.Stdin)
		return
	}
	path := filepath.Join(t.TempDir(), "run")
	other := exec.Command(os.Args[0], "-test.run=^TestDirectoryOfARunUnderWayIsRefused$")
	other.Env = append(os.Environ(), directory+"="+path)
	in, err1 := other.StdinPipe()
	out, err2 := other.StdoutPipe()
	if err := errors.Join(err1, err2, other.Start()); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "held\n" {
		t.Fatalf("%q, %v", line, err)
	}
	for name, try := range map[string]func(path, mark string) error{
		"MayBeNew":     MayBeNew,
		"NewDirectory": NewDirectory,
	} {
		err := try(path, ".mark")
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("of process %d", other.Process.Pid)) {
			t.Errorf("%s, while a run is under way: %v", name, err)
		}
	}
	if err := errors.Join(in.Close(), other.Wait()); err != nil {
		t.Fatal(err)
	}
	if err := NewDirectory(path, ".mark"); err != nil {
		t.Errorf("when it is over: %v", err)
	}
}

func TestDurationsAreWords(t *testing.T) {
	b, err := json.Marshal(Duration(1500 * time.Millisecond))
	if err != nil || string(b) != `"1.5s"` {
		t.Errorf("%s, %v", b, err)
	}
	var d Duration
	if err := json.Unmarshal([]byte(`"2m"`), &d); err != nil || d != Duration(2*time.Minute) {
		t.Errorf("%s, %v", d, err)
	}
	if err := json.Unmarshal([]byte(`"2"`), &d); err == nil {
		t.Error("a time without a unit is taken")
	}
}

func TestRootIsThisModule(t *testing.T) {
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(root, "internal", "testkit", "testrun", "testrun.go")); err != nil {
		t.Error(err)
	}
	t.Chdir(t.TempDir())
	if root, err := Root(); err == nil {
		t.Errorf("found %s from outside", root)
	}
}
