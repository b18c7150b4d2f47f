package httpio

import (
	"errors"
	"io"
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
)

// firstPiece is the size in bytes of the first buffer for a body, which is allocated before any
// data has arrived. Most values fit into it.
const firstPiece = 4 << 10

// ErrTooLong is returned for a body that is longer than allowed.
var ErrTooLong = errors.New("the body is too long")

// ReadValue reads a value of at most limit bytes, and fails with CodeValueTooLarge if it is longer.
// Memory is charged to held as the bytes arrive, so a client cannot tie up memory merely by
// announcing a large Content-Length.
func ReadValue(w http.ResponseWriter, r *http.Request, limit int64, held *budget.Holder) ([]byte, error) {
	value, err := ReadBody(w, r, limit, held)
	if errors.Is(err, ErrTooLong) {
		return nil, kv.ValueTooLarge(r.ContentLength, limit)
	}
	return value, err
}

// ReadBody reads a body of at most limit bytes. Errors are ErrTooLong or *wire.Error. net/http
// learns through w that a body is too long, and closes the connection instead of reading the rest.
func ReadBody(w http.ResponseWriter, r *http.Request, limit int64, held *budget.Holder) ([]byte, error) {
	if r.ContentLength > limit {
		return nil, ErrTooLong
	}
	if r.ContentLength == 0 {
		return []byte{}, nil
	}
	value, err := readGrowing(http.MaxBytesReader(w, r.Body, limit), r.ContentLength, held)
	var over *http.MaxBytesError
	var refused *wire.Error
	switch {
	case errors.As(err, &over):
		return nil, ErrTooLong
	case err != nil && !errors.As(err, &refused):
		return nil, wire.Invalid("the body could not be read to its end (%v): send it again", err)
	}
	return value, err
}

// readGrowing reads size bytes, or until the end if size is negative. It allocates at most twice
// what has arrived.
func readGrowing(body io.Reader, size int64, held *budget.Holder) ([]byte, error) {
	var value []byte
	for {
		if len(value) == cap(value) {
			if size >= 0 && int64(len(value)) == size {
				return value, nil
			}
			larger := nextSize(int64(cap(value)), size)
			if err := TakeMemory(held, larger); err != nil {
				return nil, err
			}
			held.Give(int64(cap(value)))
			value = append(make([]byte, 0, larger), value...)
		}
		n, err := body.Read(value[len(value):cap(value)])
		value = value[:len(value)+n]
		if size >= 0 && int64(len(value)) == size {
			continue // the body is complete, so ignore any error that came with its last byte
		}
		if errors.Is(err, io.EOF) && size < 0 {
			return value, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func nextSize(present, size int64) int64 {
	next := max(firstPiece, 2*present)
	if size >= 0 {
		next = min(next, size)
	}
	return next
}

// TakeMemory takes n more bytes from the budget. It fails with CodeOverloaded if they are not
// available now, or with CodeValueTooLarge if the request would not fit even into an unused budget.
func TakeMemory(held *budget.Holder, n int64) error {
	if held.Take(n) {
		return nil
	}
	if most := held.Budget().Largest(); held.Held()+n > most {
		return wire.Errorf(wire.CodeValueTooLarge,
			"this node has memory for requests of about %d bytes: send less at once, or raise --max-request-bytes",
			most)
	}
	return wire.Errorf(wire.CodeOverloaded, "this node's memory for client requests is used up: try again later")
}

// Reserver returns a function that makes sure that held has at least n bytes more than it has now.
// So a repeated call takes only what exceeds the earlier calls. The errors are those of TakeMemory.
func Reserver(held *budget.Holder) func(n int64) error {
	before := held.Held()
	return func(n int64) error {
		if missing := before + n - held.Held(); missing > 0 {
			return TakeMemory(held, missing)
		}
		return nil
	}
}
