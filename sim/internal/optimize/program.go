package optimize

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

const (
	header      = "\x00asm\x01\x00\x00\x00"
	codeSection = 10
)

// Program returns a faster version of a program that was built with GOARCH=wasm. Functions of an
// unexpected form stay as they are. It returns an error if the file is damaged.
func Program(program []byte) ([]byte, error) {
	sections, found := bytes.CutPrefix(program, []byte(header))
	if !found {
		return nil, errors.New("optimize the program: it is not a WebAssembly file")
	}
	out := append(make([]byte, 0, len(program)), header...)
	r := reader{rest: sections}
	for len(r.rest) > 0 && r.err == nil {
		id, content := r.byte(), r.sized()
		if id == codeSection && r.err == nil {
			content, r.err = optimizeFunctions(content)
		}
		out = appendSized(append(out, id), content)
	}
	if r.err != nil {
		return nil, fmt.Errorf("optimize the program: %w", r.err)
	}
	return out, nil
}

func optimizeFunctions(section []byte) ([]byte, error) {
	r := reader{rest: section}
	count := r.number()
	out := binary.AppendUvarint(make([]byte, 0, len(section)), uint64(count))
	for i := 0; i < count && r.err == nil; i++ {
		body := r.sized()
		if f, err := parseFunction(body); err == nil {
			body = f.write()
		}
		out = appendSized(out, body)
	}
	return out, r.err
}

func appendSized(to, content []byte) []byte {
	return append(binary.AppendUvarint(to, uint64(len(content))), content...)
}
