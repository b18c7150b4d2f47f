package wire

import (
	"encoding/base64"
	"hash/crc32"
)

// ClusterFingerprint identifies a cluster in cursors and event ids. It is 24 bits of a checksum of
// the cluster's id, encoded as 4 characters.
type ClusterFingerprint string

// unknownID is the fingerprint of a server that does not know its cluster yet.
const unknownID ClusterFingerprint = "----"

// FingerprintOf gives the fingerprint of the cluster with this Table.ID, which is "" while it is
// not known.
func FingerprintOf(id string) ClusterFingerprint {
	if id == "" {
		return unknownID
	}
	sum := crc32.ChecksumIEEE([]byte(id))
	return ClusterFingerprint(base64.RawURLEncoding.EncodeToString([]byte{byte(sum >> 16), byte(sum >> 8), byte(sum)}))
}

// Matches reports whether the two fingerprints may belong to the same cluster. The fingerprint of
// an unknown id matches any cluster.
func (c ClusterFingerprint) Matches(other ClusterFingerprint) bool {
	return c == other || c == unknownID || other == unknownID
}
