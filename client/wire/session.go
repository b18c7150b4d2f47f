package wire

import (
	"errors"
	"strings"
)

// A session token, as clients get it, is marks, a dot and a seal: "1:4,2:77.Xk9aB2cd". The marks
// are shard:index, ascending by shard. The seal is the fingerprint of the cluster and a checksum of
// all before it, 4 characters each: so a token that was cut, changed or given by another cluster is
// refused. It is no protection against a client that makes up a token, which harms nobody but that
// client. Between nodes the marks go alone.

// ErrSessionDamaged is the error of a token whose seal does not fit, or that has none.
var ErrSessionDamaged = errors.New("it was cut or changed, or is of an older version")

const sealLength = 2 * checkLength

// SealSession adds the dot and the seal to the marks, which are all of dst from position from on.
func SealSession(dst []byte, from int, cluster ClusterFingerprint) []byte {
	dst = append(append(dst, '.'), cluster...)
	return appendCheck(dst, dst[from:])
}

// OpenSession checks the first token of a header's value. Several tokens may stand there, with
// commas between them: rest is what follows. The marks are not looked at.
func OpenSession(text string) (marks string, cluster ClusterFingerprint, rest string, err error) {
	marks, seal, found := strings.Cut(text, ".")
	if !found || len(seal) < sealLength {
		return "", "", "", ErrSessionDamaged
	}
	end := len(marks) + 1 + sealLength
	token, rest := text[:end], strings.TrimLeft(text[end:], " \t")
	if rest != "" {
		if rest, found = strings.CutPrefix(rest, ","); !found {
			return "", "", "", ErrSessionDamaged
		}
		if rest = strings.TrimLeft(rest, " \t"); rest == "" {
			return "", "", "", ErrSessionDamaged
		}
	}
	checked := token[:end-checkLength]
	if string(appendCheck(nil, []byte(checked))) != token[end-checkLength:] {
		return "", "", "", ErrSessionDamaged
	}
	return marks, ClusterFingerprint(seal[:checkLength]), rest, nil
}
