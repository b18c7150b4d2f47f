package importer

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/atomicfile"
)

// sameWritersFor limits how long after an interruption a resumed import reuses the writers of the
// previous run. Within this time, the servers recognize resent lines by their write ids. Later, the
// servers may have forgotten the writers, or the user may have edited the rest of the file, so the
// resumed import uses new writers.
const sameWritersFor = wire.WriteIDLifetime

// State is the progress file: all lines up to Line, which end at Offset, are stored or were
// refused for good.
type State struct {
	ImportID  string    `json:"import_id"`
	ClusterID string    `json:"cluster_id"` // the cluster that received the lines; "" if none has answered yet
	Lanes     int       `json:"lanes"`      // see importLine
	AsLines   bool      `json:"lines"`
	Line      int64     `json:"line"`
	Offset    int64     `json:"offset"`
	Stored    int64     `json:"stored"`
	Refused   int64     `json:"refused"`
	Since     time.Time `json:"since"` // no line after Line was sent before this time
	HeadBytes int64     `json:"head_bytes"`
	HeadSum   string    `json:"head_sha256"`
}

// LoadState reads a progress file. Without a file or a path it returns the state of a new import
// with the given number of lanes.
func LoadState(path string, asLines bool, lanes int) (State, error) {
	fresh := State{ImportID: rand.Text(), Lanes: lanes, AsLines: asLines}
	if path == "" {
		return fresh, nil
	}
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fresh, nil
	}
	var state State
	if err == nil {
		err = json.Unmarshal(raw, &state)
	}
	switch {
	case err != nil:
		return state, fmt.Errorf("progress file %s: %w; remove it to start anew", path, err)
	case state.AsLines != asLines:
		return state, fmt.Errorf("progress file %s was written by an import with --lines=%v; remove it to start anew",
			path, state.AsLines)
	case state.ImportID == "" || state.Offset < 0 || state.HeadBytes < 0 ||
		state.HeadBytes > min(headBytes, state.Offset):
		return state, fmt.Errorf("progress file %s is damaged; remove it to start anew", path)
	}
	if age := time.Since(state.Since); age > sameWritersFor || age < 0 || state.Lanes < 1 {
		state.ImportID, state.Lanes = fresh.ImportID, lanes
	}
	return state, nil
}

// RequireCluster makes other clusters refuse the rest of the import.
func (s State) RequireCluster(config *client.Config) {
	if s.ClusterID == "" {
		return
	}
	if config.Header == nil {
		config.Header = http.Header{}
	}
	config.Header.Add(wire.HeaderCluster, s.ClusterID)
}

// checkCluster returns an error if the progress file belongs to an import into a different cluster.
// It sends an arbitrary read, so that the mismatch is reported at once, even if no line is left to
// import.
func (s State) checkCluster(ctx context.Context, kv *client.Client, path string) error {
	if s.ClusterID == "" {
		return nil
	}
	_, err := kv.Get(ctx, s.ImportID)
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Code == wire.CodeWrongCluster {
		return fmt.Errorf(
			"progress file %s is of an import into another cluster; check --endpoint, or remove the file to start anew",
			path)
	}
	return nil
}

// save replaces the progress file atomically.
func (s State) save(path string, headBytes int64, headSum string) error {
	s.HeadBytes, s.HeadSum = headBytes, headSum
	raw, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	if err := atomicfile.Write(path, append(raw, '\n'), 0o600); err != nil {
		return fmt.Errorf("progress file: %w", err)
	}
	return nil
}

// tracker records which lines are done, and up to which line all are done.
type tracker struct {
	mu      sync.Mutex
	current State
	marks   []mark // the lines that have been read, starting with the first line that is not done
	first   uint64 // the sequence number of marks[0]
}

type mark struct {
	number, end   int64
	read          time.Time
	done, refused bool
}

func newTracker(start State) *tracker { return &tracker{current: start} }

// add adds the next line of the file and returns its sequence number.
func (t *tracker) add(line importLine) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.marks = append(t.marks, mark{number: line.number, end: line.end, read: time.Now()})
	return t.first + uint64(len(t.marks)) - 1
}

// done marks a line as stored or refused, and advances past all lines that are done.
func (t *tracker) done(sequence uint64, refused bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := &t.marks[sequence-t.first]
	m.done, m.refused = true, refused
	for len(t.marks) > 0 && t.marks[0].done {
		m := t.marks[0]
		t.current.Line, t.current.Offset = m.number, m.end
		if m.refused {
			t.current.Refused++
		} else {
			t.current.Stored++
		}
		t.marks = t.marks[1:]
		t.first++
	}
}

// state is what may be written to the progress file now.
func (t *tracker) state() State {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.current
	state.Since = time.Now()
	if len(t.marks) > 0 {
		state.Since = t.marks[0].read
	}
	return state
}
