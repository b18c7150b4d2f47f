package raftstore

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// checksumField begins the last field of a checked JSON file. Its value is the SHA-256, in
// hexadecimal, of all bytes before checksumField. The checksum covers the bytes of the file and not
// a Go struct, so the file stays valid when a later version adds, removes or reorders fields.
const checksumField = ",\n  \"checksum\": "

// EncodeChecked encodes a struct with at least one field as indented JSON that ends with a
// checksum.
func EncodeChecked(object any) ([]byte, error) {
	text, err := json.MarshalIndent(object, "", "  ")
	if err != nil {
		return nil, err
	}
	return appendChecksumField(bytes.TrimSuffix(text, []byte("\n}"))), nil
}

// DecodeChecked reverses EncodeChecked. It reports false if any byte of the file has changed.
func DecodeChecked(file []byte, object any) bool {
	end := bytes.LastIndex(file, []byte(checksumField))
	if end < 0 || !bytes.Equal(file, appendChecksumField(file[:end:end])) {
		return false
	}
	return json.Unmarshal(file, object) == nil
}

func appendChecksumField(fields []byte) []byte {
	return fmt.Appendf(fields, "%s\"%x\"\n}\n", checksumField, sha256.Sum256(fields))
}
