package linearizability

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// Commit is one write as the replicas of a shard executed it: one line of a commit log. The commit
// log says which writes took effect and in which order, also where the reply was lost.
type Commit struct {
	Shard    uint32
	Index    uint64 // of the log entry
	Position int    // within the entry, from 0
	Epoch    uint64 // the epoch in which the shard owned the key; 0 if keys never move between shards

	Kind  Kind // must be a kind of write
	Key   string
	Input Input
	// Output is the result of the write. It includes the revision even for a delete. An empty
	// Result means that the write was refused regardless of the key's state: another shard owns the
	// key, the idempotency key belongs to another request, or there was no space.
	Output Output
	// Replayed says that a write with this idempotency key was executed before. This commit then
	// changed nothing, and Output is the result of the first execution.
	Replayed bool
}

// changed reports whether the commit changed the key.
func (c *Commit) changed() bool { return c.Output.Result == OK && !c.Replayed }

// operation gives the commit as an operation of a history.
func (c *Commit) operation() Operation {
	o := Operation{Kind: c.Kind, Key: c.Key, Input: c.Input, Output: c.Output, Outcome: NotApplied}
	if c.Output.Result == OK {
		o.Outcome = Applied
	}
	return o
}

// Validate returns an error for a commit that is impossible in every model.
func (c *Commit) Validate() error {
	o := c.operation()
	switch {
	case c.Kind.reads():
		return fmt.Errorf("op %q is not a write", c.Kind)
	case c.Position < 0:
		return fmt.Errorf("position %d is negative", c.Position)
	case c.Replayed && c.Input.IdempotencyKey == "":
		return errors.New("replayed needs input.idempotency_key")
	case c.Output.Value != "":
		return errors.New("the output of a write has no value")
	}
	return o.Validate()
}

// String gives the commit as text, for example 1/91.0 cas("b" at 7) -> ok@9: shard, index and
// position, then the operation.
func (c *Commit) String() string {
	o := c.operation()
	text := fmt.Sprintf("%d/%d.%d %s", c.Shard, c.Index, c.Position, &o)
	if c.Replayed {
		text += " (replayed)"
	}
	return text
}

type commitJSON struct {
	Shard     uint32     `json:"shard"`
	Index     *uint64    `json:"index"`
	Position  int        `json:"position"`
	Epoch     uint64     `json:"epoch,omitempty"`
	Op        Kind       `json:"op"`
	Key       *string    `json:"key,omitempty"`
	KeyBase64 *string    `json:"key_base64,omitempty"`
	Input     inputJSON  `json:"input"`
	Output    outputJSON `json:"output"`
	Replayed  bool       `json:"replayed,omitempty"`
}

// MarshalJSON writes the line of the commit log format, without the line feed.
func (c Commit) MarshalJSON() ([]byte, error) {
	j := commitJSON{
		Shard:    c.Shard,
		Index:    &c.Index,
		Position: c.Position,
		Epoch:    c.Epoch,
		Op:       c.Kind,
		Replayed: c.Replayed,
	}
	j.Key, j.KeyBase64 = format.TextOrBase64(c.Key, true)
	j.Input, j.Output = marshalInput(c.Input), marshalOutput(c.Output)
	return json.Marshal(j)
}

// UnmarshalJSON reads one line and validates it. It refuses unknown members, except for those whose
// names begin with _, which it ignores.
func (c *Commit) UnmarshalJSON(b []byte) error {
	n, _, err := decodeCommit(b)
	if err == nil {
		*c = n
	}
	return err
}

// decodeCommit decodes and validates one line. lacksRevision reports whether the line is a refused
// write without the current revision, which the model Kvorum requires.
func decodeCommit(b []byte) (c Commit, lacksRevision bool, err error) {
	var in commitJSON
	if err := json.Unmarshal(b, &in); err != nil {
		return c, false, format.Explain(err, b)
	}
	if err := checkMembers(b, commitShape); err != nil {
		return c, false, err
	}
	switch {
	case in.Key == nil && in.KeyBase64 == nil:
		return c, false, errors.New("key is missing")
	case in.Index == nil:
		return c, false, errors.New("index is missing")
	}
	var j joiner
	c = Commit{
		Shard: in.Shard, Index: *in.Index, Position: in.Position, Epoch: in.Epoch, Kind: in.Op, Replayed: in.Replayed,
		Key: j.Join("key", in.Key, in.KeyBase64), Input: j.input(in.Input), Output: j.output(in.Output),
	}
	if j.Err != nil {
		return c, false, j.Err
	}
	return c, in.Output.lacksRevision(), c.Validate()
}

// ReadCommits reads a whole commit log for the model Kvorum. The lines can be in any order, and the
// same commit can be there several times, once for each replica that executed it. Errors name the
// line.
func ReadCommits(r io.Reader) ([]Commit, error) { return ReadModelCommits(r, Kvorum) }

// ReadModelCommits is ReadCommits for any model.
func ReadModelCommits(r io.Reader, m Model) ([]Commit, error) {
	lines := format.NewLineReader(r)
	var all []Commit
	for first := true; ; first = false {
		text, err := lines.Next()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		c, isHeader, err := readCommit(text, first, m)
		switch {
		case err != nil:
			return nil, lines.Wrap(err)
		case !isHeader:
			all = append(all, c)
		}
	}
}

func readCommit(text []byte, first bool, m Model) (c Commit, isHeader bool, err error) {
	var h header
	if err := json.Unmarshal(text, &h); err != nil {
		return c, false, format.Explain(err, text)
	}
	if first && h.Format != "" {
		if err := checkMembers(text, headerShape); err != nil {
			return c, false, fmt.Errorf("header: %w", err)
		}
		return c, true, h.check(commitFormat)
	}
	if h.Format != "" {
		return c, false, errors.New("the header may only be the first line")
	}
	c, lacksRevision, err := decodeCommit(text)
	if err == nil && lacksRevision && m != Register {
		err = errLacksRevision(Kvorum)
	}
	return c, false, err
}

// CommitWriter writes a commit log line by line. It is not safe for concurrent use.
type CommitWriter struct {
	lines *format.LineWriter
}

// NewCommitWriter returns a CommitWriter with a buffer; call Flush at the end.
func NewCommitWriter(w io.Writer) *CommitWriter {
	return &CommitWriter{format.NewLineWriter(w, header{Format: commitFormat, Version: FormatVersion})}
}

// Write appends one commit. It returns an error for one that ReadCommits would refuse.
func (w *CommitWriter) Write(c Commit) error {
	err := c.Validate()
	if err == nil {
		err = w.lines.Write(c)
	}
	if err != nil {
		return fmt.Errorf("commit log: %w", err)
	}
	return nil
}

// Flush writes the buffer out.
func (w *CommitWriter) Flush() error { return w.lines.Flush() }
