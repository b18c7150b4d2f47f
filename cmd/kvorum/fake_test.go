package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// actAsProgram is the environment variable that makes this test binary act as kvorum, so that
// shells can call it.
const actAsProgram = "TEST_IS_KVORUM"

// TestMain removes environment variables that would act as flags.
func TestMain(m *testing.M) {
	execIfGroupLeader()
	if os.Getenv(actAsProgram) != "" {
		main()
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "KVORUM_") {
			if err := os.Unsetenv(name); err != nil {
				panic(err)
			}
		}
	}
	// Most tests wait for timers or processes, so more of them fit than the machine has cores.
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// fakeStore implements the part of the API that the command line needs. before, if set, can reply
// to a request first.
type fakeStore struct {
	mu       sync.Mutex
	values   map[string]string
	ttl      map[string]time.Duration // of keys that were stored with one
	revision map[string]uint64
	keyed    map[string]wire.BatchResult // by idempotency key or write id
	// the number of the last write, by writer
	numbers  map[uint64]uint64
	executed int // writes
	batches  int
	before   func(s *fakeStore, w http.ResponseWriter, r *http.Request) bool
	refuse   func(wire.BatchOperation) wire.Code // "" executes
}

func newFakeStore(t *testing.T) (*fakeStore, string) {
	s := &fakeStore{
		values:   map[string]string{},
		ttl:      map[string]time.Duration{},
		revision: map[string]uint64{},
		keyed:    map[string]wire.BatchResult{},
		numbers:  map[uint64]uint64{},
	}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	return s, server.URL
}

func (s *fakeStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.before != nil && s.before(s, w, r) {
		return
	}
	h := w.Header()
	h.Set(wire.HeaderOutcome, string(wire.Applied))
	h.Set(wire.HeaderNode, "s1n0")
	h.Set(wire.HeaderShard, "1")
	key, isKey := strings.CutPrefix(r.URL.EscapedPath(), "/v1/kv/")
	key, _ = url.PathUnescape(key)
	switch {
	case r.URL.Path == "/v1/batch":
		s.batch(w, r)
	case isKey && r.Method == http.MethodGet:
		s.get(w, key)
	case isKey:
		s.single(w, r, key)
	case r.URL.Path == "/v1/kv" && r.Method == http.MethodDelete:
		s.deletePrefix(w, r.URL.Query().Get("prefix"))
	case r.URL.Path == "/v1/kv":
		s.list(w)
	default:
		wire.NewProblem(wire.CodeNoSuchPath, r.URL.Path).Write(w)
	}
}

func (s *fakeStore) get(w http.ResponseWriter, key string) {
	value, ok := s.values[key]
	if !ok {
		p := wire.NewProblem(wire.CodeNotFound, "there is no such key")
		p.Outcome = wire.Applied
		p.Write(w)
		return
	}
	w.Header().Set("ETag", `"`+strconv.FormatUint(s.revision[key], 10)+`"`)
	w.Header().Set(wire.HeaderConsistency, "linearizable; leader")
	if ttl := s.ttl[key]; ttl > 0 {
		w.Header().Set(wire.HeaderExpiresIn, fmt.Sprintf("%.3f", ttl.Seconds()))
	}
	_, _ = io.WriteString(w, value)
}

func (s *fakeStore) single(w http.ResponseWriter, r *http.Request, key string) {
	body, _ := io.ReadAll(r.Body)
	operation := wire.BatchOperation{
		Op:             "put",
		Key:            []byte(key),
		Value:          body,
		IfAbsent:       r.Header.Get("If-None-Match") == "*",
		IfPresent:      r.Header.Get("If-Match") == "*",
		IdempotencyKey: r.Header.Get(wire.HeaderIdempotencyKey) + r.Header.Get(wire.HeaderWriteID),
	}
	if r.Method == http.MethodDelete {
		operation.Op = "delete"
	}
	if counter, is := strings.CutSuffix(key, "/increment"); is && r.Method == http.MethodPost {
		operation.Op, operation.Key = "increment", []byte(counter)
		operation.By, _ = strconv.ParseInt(r.URL.Query().Get("by"), 10, 64)
	}
	ttl, _ := time.ParseDuration(r.URL.Query().Get("ttl"))
	operation.TTLMilliseconds = uint64(ttl.Milliseconds())
	if revision, err := strconv.ParseUint(strings.Trim(r.Header.Get("If-Match"), `"`), 10, 64); err == nil {
		operation.IfRevision = &revision
	}
	result := s.execute(operation)
	if result.Problem != nil {
		result.Problem.Write(w)
		return
	}
	w.Header().Set("ETag", `"`+strconv.FormatUint(result.Revision, 10)+`"`)
	w.WriteHeader(result.Status)
	_, _ = w.Write(result.Value)
}

// deletePrefix deletes one key for each request.
func (s *fakeStore) deletePrefix(w http.ResponseWriter, prefix string) {
	reply := wire.PrefixDeleted{Complete: true}
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		if reply.Complete = !strings.HasPrefix(key, prefix); !reply.Complete {
			delete(s.values, key)
			reply.Deleted = 1
			break
		}
	}
	_ = json.NewEncoder(w).Encode(reply)
}

func (s *fakeStore) batch(w http.ResponseWriter, r *http.Request) {
	s.batches++
	body, _ := io.ReadAll(r.Body)
	encoder, n, before := json.NewEncoder(w), 0, map[uint64]uint64{}
	for scanner := bufio.NewScanner(bytes.NewReader(body)); scanner.Scan(); n++ {
		var operation wire.BatchOperation
		if err := json.Unmarshal(scanner.Bytes(), &operation); err != nil {
			panic(err)
		}
		var result wire.BatchResult
		if !operation.WriteID.IsZero() {
			result = s.executeSequenced(operation, before)
		} else {
			result = s.execute(operation)
		}
		result.Index = n
		_ = encoder.Encode(result)
	}
	_ = encoder.Encode(wire.End{Complete: true, Count: n})
}

// executeSequenced handles writes with write ids like the servers. before has the number of each
// writer's previous write in this batch.
func (s *fakeStore) executeSequenced(o wire.BatchOperation, before map[uint64]uint64) wire.BatchResult {
	in, number := o.WriteID.Writer, o.WriteID.Number
	after := before[in]
	before[in] = number
	problem := wire.NewProblem(wire.CodeWriteIDPassed, "said the fake store")
	switch {
	case s.numbers[in] < after:
		problem = wire.NewProblem(wire.CodeWriteIDGap, "said the fake store")
	case s.numbers[in] < number:
		result := s.execute(o)
		if result.Outcome == wire.Applied {
			s.numbers[in] = number
		}
		return result
	}
	return wire.BatchResult{Status: problem.Status, Outcome: problem.Outcome, Problem: &problem}
}

func (s *fakeStore) execute(o wire.BatchOperation) (result wire.BatchResult) {
	fail := func(code wire.Code) wire.BatchResult {
		p := wire.NewProblem(code, "said the fake store")
		return wire.BatchResult{Status: p.Status, Outcome: p.Outcome, Problem: &p}
	}
	if s.refuse != nil {
		if code := s.refuse(o); code != "" {
			return fail(code)
		}
	}
	if before, ok := s.keyed[o.IdempotencyKey]; ok && o.IdempotencyKey != "" {
		return before
	}
	defer func() { s.keyed[o.IdempotencyKey] = result }()
	key := string(o.Key)
	_, present := s.values[key]
	switch {
	case o.IfAbsent && present, o.IfPresent && !present, o.IfRevision != nil && s.revision[key] != *o.IfRevision:
		return fail(wire.CodePreconditionFailed)
	case o.Op == "delete" && !present:
		return fail(wire.CodeNotFound)
	}
	s.executed++
	s.revision[key]++
	result = wire.BatchResult{Status: http.StatusOK, Outcome: wire.Applied, Revision: s.revision[key]}
	switch {
	case o.Op == "delete":
		delete(s.values, key)
		result.Status = http.StatusNoContent
		return result
	case !present:
		result.Status = http.StatusCreated
	}
	if s.ttl[key] = time.Duration(o.TTLMilliseconds) * time.Millisecond; o.Op == "increment" {
		number, _ := strconv.ParseInt(s.values[key], 10, 64)
		o.Value = strconv.AppendInt(nil, number+o.By, 10)
		result.Status, result.Value, result.HasValue = http.StatusOK, o.Value, true
	}
	s.values[key] = string(o.Value)
	return result
}

func (s *fakeStore) list(w http.ResponseWriter) {
	encoder := json.NewEncoder(w)
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		_ = encoder.Encode(wire.Entry{
			Key:      []byte(key),
			Value:    []byte(s.values[key]),
			Revision: s.revision[key],
			TTL:      uint64(s.ttl[key].Milliseconds()),
		})
	}
	_ = encoder.Encode(wire.End{Complete: true, Count: len(s.values)})
}

// kvorum runs the program and returns its output and exit code.
func kvorum(t *testing.T, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return kvorumIn(t.Context(), stdin, args...)
}

func kvorumIn(ctx context.Context, stdin string, args ...string) (stdout, stderr string, code int) {
	var out, errs bytes.Buffer
	code = run(ctx, args, strings.NewReader(stdin), &out, &errs)
	return out.String(), strings.ReplaceAll(errs.String(), programName(), "kvorum"), code
}

// ownProgram returns the path of this test binary, which acts as kvorum if actAsProgram is set.
func ownProgram(t *testing.T) string {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// shell runs a script and returns its standard output.
func shell(t *testing.T, name, script string, environment ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, "-c", script)
	cmd.Env = append(os.Environ(), environment...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	return string(out), err
}
