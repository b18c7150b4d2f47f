package transactions

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/kvorum/kvorum/linearizability/internal/format"
)

// FormatVersion is the version of the history format.
const FormatVersion = 1

const historyFormat = "kvorum-transactions"

// header is the first line of a file. Without it lincheck could not tell the file from a history of
// single operations.
type header struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Model   Model  `json:"model"`
}

// exampleHeader gives the header for a model, for messages.
func exampleHeader(m Model) string {
	return fmt.Sprintf(`{"format":%q,"version":%d,"model":%q}`, historyFormat, FormatVersion, m)
}

// RecognizeBytes is how much of a file Recognize needs, unless the file is shorter.
const RecognizeBytes = 64 << 10

// Recognize reports whether a file with this beginning is a history of transactions. It recognizes
// the output of a Writer, and Jepsen histories in EDN or JSON that have :f :txn or a :value like
// [[:r 5 nil]].
func Recognize(beginning []byte) bool {
	if format.IsJepsenJSON(beginning) {
		return jepsenJSONTransaction.Match(beginning)
	}
	line, _, _ := bytes.Cut(bytes.TrimSpace(beginning), []byte("\n"))
	return bytes.Contains(line, []byte(`"`+historyFormat+`"`)) || jepsenTransaction.Match(beginning)
}

var jepsenTransaction = regexp.MustCompile(`:f\s+:txn\b|\[\s*\[\s*:(r|w|append)\s`)

var jepsenJSONTransaction = regexp.MustCompile(`"f"\s*:\s*"txn"|"value"\s*:\s*\[\s*\[\s*"(r|w|append)"`)

// Reader reads a history line by line, in constant memory. It is not safe for concurrent use.
type Reader struct {
	lines *format.LineReader
	model Model // "" before the header
}

// NewReader returns a Reader.
func NewReader(r io.Reader) *Reader { return &Reader{lines: format.NewLineReader(r)} }

// Model returns the model of the file. It reads the header if that has not been read.
func (r *Reader) Model() (Model, error) {
	if r.model != "" {
		return r.model, nil
	}
	text, err := r.lines.Next()
	if errors.Is(err, io.EOF) {
		return "", fmt.Errorf("the file is empty: it must begin with a header such as %s", exampleHeader(Revisions))
	}
	if err != nil {
		return "", err
	}
	h, err := readHeader(text)
	if err != nil {
		return "", r.lines.Wrap(err)
	}
	r.model = h.Model
	return r.model, nil
}

func readHeader(text []byte) (h header, err error) {
	if err := json.Unmarshal(text, &h); err != nil {
		return h, format.Explain(err, text)
	}
	if h.Format == "" {
		return h, fmt.Errorf("the first line must be a header such as %s", exampleHeader(Revisions))
	}
	if err := format.CheckMembers(text, headerShape, shapeOf); err != nil {
		return h, fmt.Errorf("header: %w", err)
	}
	switch {
	case h.Format != historyFormat:
		return h, fmt.Errorf("format %s is not %q", format.Quote(h.Format), historyFormat)
	case h.Version != FormatVersion:
		return h, fmt.Errorf("version %d of the format is not supported, only %d", h.Version, FormatVersion)
	}
	return h, h.Model.validate()
}

// Next returns the next transaction. At the end of the file it returns io.EOF. Other errors name
// the line, and the reader must not be used after them.
func (r *Reader) Next() (t Transaction, err error) {
	if _, err := r.Model(); err != nil {
		return t, err
	}
	text, err := r.lines.Next()
	if err != nil {
		return t, err
	}
	if t, err = decode(text); err == nil {
		err = t.Validate(r.model)
	}
	if err != nil {
		return Transaction{}, r.lines.Wrap(err)
	}
	return t, nil
}

// ReadHistory reads a whole history. Errors include the line number. One bad line makes the whole
// history unusable, because a missing write could make a correct store look wrong, and a missing
// read could make a faulty store look correct.
func ReadHistory(r io.Reader) (h History, err error) {
	in := NewReader(r)
	if h.Model, err = in.Model(); err != nil {
		return History{}, err
	}
	for {
		t, err := in.Next()
		switch {
		case errors.Is(err, io.EOF):
			return h, nil
		case err != nil:
			return History{}, err
		}
		h.Transactions = append(h.Transactions, t)
	}
}

// Writer writes a history line by line. It is not safe for concurrent use.
type Writer struct {
	lines *format.LineWriter
	model Model
}

// NewWriter returns a Writer with a buffer; call Flush at the end.
func NewWriter(w io.Writer, m Model) *Writer {
	return &Writer{format.NewLineWriter(w, header{historyFormat, FormatVersion, m}), m}
}

// Write appends a transaction. It returns an error for one that a Reader would refuse.
func (w *Writer) Write(t Transaction) error {
	err := w.model.validate()
	if err == nil {
		err = t.Validate(w.model)
	}
	if err == nil {
		err = w.lines.Write(encode(t, w.model))
	}
	if err != nil {
		return fmt.Errorf("history of transactions: %w", err)
	}
	return nil
}

// Flush writes the buffer out. The file has a header even if it has no transaction.
func (w *Writer) Flush() error { return errors.Join(w.lines.Begin(), w.lines.Flush()) }
