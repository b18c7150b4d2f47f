package wire

import (
	"encoding/base64"
	"hash/crc32"
)

// ClusterFingerprint tells clusters apart in what clients get and send back, session tokens and
// cursors: 4 characters, for 24 bits of a checksum of the cluster's id.
type ClusterFingerprint string

// unknownID is the fingerprint of a server that does not know its cluster yet.
const unknownID ClusterFingerprint = "----"

// FingerprintOf gives the fingerprint of the cluster with this Table.ID, which is "" while it is
// not known.
func FingerprintOf(id string) ClusterFingerprint {
	if id == "" {
		return unknownID
	}
	return ClusterFingerprint(appendCheck(nil, []byte(id)))
}

// HasID reports whether the cluster's id was known.
func (c ClusterFingerprint) HasID() bool { return c != unknownID }

// Matches reports whether both may be of the same cluster: an id that was not known matches any.
func (c ClusterFingerprint) Matches(other ClusterFingerprint) bool {
	return c == other || len(c) == len(other) && !(c.HasID() && other.HasID())
}

const checkLength = 4 // characters for 24 bits

// appendCheck adds 24 bits of the CRC-32 of text to dst, as 4 characters.
func appendCheck(dst, text []byte) []byte {
	sum := crc32.ChecksumIEEE(text)
	return base64.RawURLEncoding.AppendEncode(dst, []byte{byte(sum >> 16), byte(sum >> 8), byte(sum)})
}
