package linearizability

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// FormatVersion is the version of the history format and of the commit log format.
const FormatVersion = 1

const (
	historyFormat = "kvorum-history"
	commitFormat  = "kvorum-commits"
)

// Model is the sequential specification of one key.
type Model string

const (
	// Kvorum is a register with revisions: every write that takes effect gets a greater revision
	// than the one before, and conditions compare revisions. It is the default.
	Kvorum Model = "kvorum"
	// Register is a register without revisions: conditions compare values.
	Register Model = "register"
)

// Annotation is an event beside the operations, such as a fault or a change of leader. Reports show
// it; the verdict does not depend on it.
type Annotation struct {
	Kind  string `json:"kind"` // "fault", "leader" or any other
	Text  string `json:"text"`
	Node  string `json:"node,omitempty"` // the affected node
	Start int64  `json:"start"`          // nanoseconds, on the clock of the operations
	End   int64  `json:"end,omitempty"`  // nanoseconds, not before Start; 0 for an event without duration
}

// Validate returns an error for an annotation that ends before it starts.
func (a *Annotation) Validate() error {
	if a.End != 0 && a.End < a.Start {
		return fmt.Errorf("annotation: end %d is before start %d; leave end out for an instant", a.End, a.Start)
	}
	return nil
}

// History is the content of a history file.
type History struct {
	Model       Model // from the header of the file; Kvorum if it has none
	Operations  []Operation
	Annotations []Annotation
}

// header is the first line of a file. It is optional.
type header struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Model   Model  `json:"model,omitempty"`
}

func (h header) check(name string) error {
	switch {
	case h.Format != name:
		return fmt.Errorf("format %s is not %q", format.Quote(h.Format), name)
	case h.Version != FormatVersion:
		return fmt.Errorf("version %d of the format is not supported, only %d", h.Version, FormatVersion)
	case h.Model != "" && h.Model != Kvorum && h.Model != Register:
		return fmt.Errorf("model %s is none of kvorum, register", format.Quote(string(h.Model)))
	}
	return nil
}

// Reader reads a history line by line, in constant memory. It is not safe for concurrent use.
type Reader struct {
	lines *format.LineReader
	model Model
	began bool
}

// NewReader returns a Reader that validates operations for the given model. If model is "", the
// Reader uses the model in the file's header.
func NewReader(r io.Reader, model Model) *Reader {
	return &Reader{lines: format.NewLineReader(r), model: model}
}

// Model is the model for which operations are validated. It is known after the first call of Next.
func (r *Reader) Model() Model {
	if r.model == "" {
		return Kvorum
	}
	return r.model
}

// line tells the kinds of lines apart: header, annotation, or otherwise an operation.
type line struct {
	Format     *string         `json:"format"`
	Annotation *annotationJSON `json:"annotation"`
}

type annotationJSON struct {
	Annotation
	Start *int64 `json:"start"`
}

// Next returns the next operation or annotation; the other result is nil. At the end of the file it
// returns io.EOF. Other errors include the line number, and the reader must not be used after them.
func (r *Reader) Next() (o *Operation, a *Annotation, err error) {
	for {
		text, err := r.lines.Next()
		if err != nil {
			return nil, nil, err
		}
		var l line
		if err := json.Unmarshal(text, &l); err != nil {
			return nil, nil, r.lines.Wrap(format.Explain(err, text))
		}
		first := !r.began
		r.began = true
		switch {
		case l.Format != nil && first:
			err = r.header(text)
		case l.Format != nil:
			err = errors.New("the header may only be the first line")
		case l.Annotation != nil:
			a, err = l.Annotation.annotation(text)
		default:
			o, err = r.operation(text)
		}
		if err != nil {
			return nil, nil, r.lines.Wrap(err)
		}
		if o != nil || a != nil {
			return o, a, nil
		}
	}
}

func (r *Reader) header(text []byte) error {
	var h header
	if err := json.Unmarshal(text, &h); err != nil {
		return format.Explain(err, text)
	}
	if err := checkMembers(text, headerShape); err != nil {
		return fmt.Errorf("header: %w", err)
	}
	if r.model == "" {
		r.model = h.Model
	}
	return h.check(historyFormat)
}

func (j *annotationJSON) annotation(text []byte) (*Annotation, error) {
	if err := checkMembers(text, annotationLine); err != nil {
		return nil, fmt.Errorf("annotation: %w", err)
	}
	if j.Start == nil {
		return nil, errors.New("annotation: start is missing (nanoseconds, on the clock of the operations)")
	}
	a := j.Annotation
	a.Start = *j.Start
	return &a, a.Validate()
}

func (r *Reader) operation(text []byte) (*Operation, error) {
	o, lacksRevision, err := decodeOperation(text)
	if err == nil {
		err = o.validateFor(r.Model())
	}
	if err == nil && lacksRevision && r.Model() != Register {
		err = errLacksRevision(r.Model())
	}
	if err != nil {
		return nil, err
	}
	return &o, nil
}

// ReadHistory reads a whole history for a model; if model is "", it uses the model in the file's
// header. Errors include the line number. One bad line makes the whole history unusable, because a
// missing write could make a correct store look wrong, and a missing read could make a faulty store
// look correct.
func ReadHistory(r io.Reader, model Model) (History, error) {
	in := NewReader(r, model)
	var h History
	for {
		o, a, err := in.Next()
		switch {
		case errors.Is(err, io.EOF):
			h.Model = in.Model()
			return h, nil
		case err != nil:
			return History{}, err
		case o != nil:
			h.Operations = append(h.Operations, *o)
		default:
			h.Annotations = append(h.Annotations, *a)
		}
	}
}

// Read reads the operations of a whole history. See ReadHistory.
func Read(r io.Reader) ([]Operation, error) {
	h, err := ReadHistory(r, "")
	return h.Operations, err
}

// Writer writes a history line by line. It is not safe for concurrent use.
type Writer struct {
	lines *format.LineWriter
	model Model
}

// NewWriter returns a Writer for the model Kvorum with a buffer; call Flush at the end.
func NewWriter(w io.Writer) *Writer { return NewModelWriter(w, Kvorum) }

// NewModelWriter is NewWriter for any model.
func NewModelWriter(w io.Writer, m Model) *Writer {
	return &Writer{format.NewLineWriter(w, header{historyFormat, FormatVersion, m}), m}
}

// Write appends one operation. It returns an error for one that a Reader would refuse.
func (w *Writer) Write(o Operation) error {
	err := o.Validate()
	if err == nil {
		err = o.validateFor(w.model)
	}
	if err == nil {
		err = w.lines.Write(o)
	}
	if err != nil {
		return fmt.Errorf("history: %w", err)
	}
	return nil
}

// Annotate appends an annotation. It returns an error for one that a Reader would refuse.
func (w *Writer) Annotate(a Annotation) error {
	err := a.Validate()
	if err == nil {
		err = w.lines.Write(struct {
			Annotation Annotation `json:"annotation"`
		}{a})
	}
	if err != nil {
		return fmt.Errorf("history: %w", err)
	}
	return nil
}

// Flush writes the buffer out.
func (w *Writer) Flush() error { return w.lines.Flush() }
