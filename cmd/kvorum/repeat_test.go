package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// TestUnknownOutcomeSaysHowToRepeat runs the suggested command in a shell. It must be the same
// write with the same idempotency key, so that it is executed only once.
func TestUnknownOutcomeSaysHowToRepeat(t *testing.T) {
	t.Parallel()
	s, url := newFakeStore(t)
	for i, args := range [][]string{
		{"put", "k", "it's\n5 $HOME"},
		{"put", "--if-absent", "--", "-k", "caf\xe9"},
		{"--idempotency-key=mine", "put", "a b", "-5"},
		{"delete", "old"},
		{"incr", "n", "--by=-5"},
		{"update", "old2", "--as-is", "@x"},
	} {
		s.values["old"], s.revision["old"], s.values["old2"], s.revision["old2"] = "1", 1, "1", 1
		lost := true
		s.before = func(s *fakeStore, w http.ResponseWriter, r *http.Request) bool {
			if !lost {
				return false
			}
			lost = false
			s.before = nil
			s.mu.Unlock()
			s.ServeHTTP(discarded{http.Header{}}, r) // the write is executed, but the reply is lost
			s.mu.Lock()
			wire.NewProblem(wire.CodeUnknownOutcome, "no answer").Write(w)
			return true
		}
		_, stderr, code := kvorum(t, "", append([]string{"--attempts=1", "--endpoint", url}, args...)...)
		lines := strings.Split(stderr, "\n")
		if code != exitUnknown || len(lines) != 4 || !strings.HasPrefix(lines[2], "  kvorum ") {
			t.Fatalf("%q: %d %q", args, code, stderr)
		}
		out, err := shell(t, "bash", `kvorum() { "$PROGRAM" "$@"; }; `+lines[2], "PROGRAM="+ownProgram(t),
			actAsProgram+"=1")
		if err != nil || s.executed != i+1 {
			t.Errorf("%q, repeated by %s: %v, %q, executed %d, want %d", args, lines[2], err, out, s.executed, i+1)
		}
	}
}

// discarded is a reply that the client never receives.
type discarded struct{ header http.Header }

func (d discarded) Header() http.Header       { return d.header }
func (discarded) Write(p []byte) (int, error) { return len(p), nil }
func (discarded) WriteHeader(int)             {}

// TestRepeatCommandAsksForTheInput checks that the suggested command asks for a value again if it
// came from standard input or is too long to print.
func TestRepeatCommandAsksForTheInput(t *testing.T) {
	t.Parallel()
	s, url := newFakeStore(t)
	s.before = func(_ *fakeStore, w http.ResponseWriter, _ *http.Request) bool {
		wire.NewProblem(wire.CodeUnknownOutcome, "no answer").Write(w)
		return true
	}
	for want, args := range map[string][]string{
		"with the same value on standard input:":   {"put", "k", "-"},
		"with the same arguments in place of ...:": {"put", "k", strings.Repeat("long", 99)},
	} {
		_, stderr, code := kvorum(t, "v", append(args, "--attempts=1", "--endpoint", url)...)
		if code != exitUnknown || !strings.Contains(stderr, want) || len(stderr) > 600 {
			t.Errorf("%.40q: %d %s", args, code, stderr)
		}
	}
}

func TestEndpointsAreCompleted(t *testing.T) {
	c := connection{Endpoint: []string{"host", "host:80", ":81", "https://host"}}
	if got := strings.Join(c.urls(), " "); got != "http://host:8080 http://host:80 http://:81 https://host" {
		t.Error(got)
	}
}

// TestUnreachableClusterIsReportedSoon checks that the command gives up after few attempts, unless
// the user asks for more.
func TestUnreachableClusterIsReportedSoon(t *testing.T) {
	t.Parallel()
	const address = "127.0.0.1:1" // a port that the system gives to no other listener
	_, stderr, code := kvorum(t, "", "put", "k", "v", "--endpoint", address)
	if code != exitFailed || !strings.Contains(stderr, "connection refused") ||
		!strings.Contains(stderr, "is a node running there?") || strings.Contains(stderr, "(after 8 attempts)") {
		t.Error(code, stderr)
	}
	_, stderr, _ = kvorum(t, "k\n", "import", "--lines", "-", "--retry-for=1ms", "--endpoint", address)
	told := "no connection to " + address
	if !strings.HasPrefix(stderr, told) || strings.Count(stderr, "trying again until") != 1 {
		t.Errorf("an import tells what it waits for: %q", stderr)
	}
	if _, stderr, _ := kvorum(t, "", "put", "k", "v", "--attempts=5", "--endpoint",
		address); !strings.Contains(stderr, fmt.Sprintf("(after %d attempts)", 5)) {
		t.Error(stderr)
	}
}
