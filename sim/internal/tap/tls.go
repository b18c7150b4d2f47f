package tap

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"strings"

	"golang.org/x/crypto/chacha20poly1305"
)

// If the cluster has a secret, connections between nodes use TLS 1.3 (RFC 8446). The nodes log
// their session keys in the format that Wireshark reads, so a Tap can decrypt the connections.
const (
	recordHead      = 5
	recordHandshake = 22
	recordData      = 23

	suiteAES128   = 0x1301
	suiteAES256   = 0x1302
	suiteChaCha20 = 0x1303

	clientKeyLabel = "CLIENT_TRAFFIC_SECRET_0"
	serverKeyLabel = "SERVER_TRAFFIC_SECRET_0"
)

// tlsKeys are the logged secrets, by label and client random.
type tlsKeys map[[2]string][]byte

// Key stores the TLS key in a line of a node's output. It returns false if the line is not a key
// log line.
func (t *Tap) Key(line string) bool {
	label, rest, _ := strings.Cut(line, " ")
	random, secret, _ := strings.Cut(rest, " ")
	key, err := hex.DecodeString(secret)
	if (!strings.Contains(label, "_TRAFFIC_SECRET") && label != "EXPORTER_SECRET") || err != nil {
		return false
	}
	if label == clientKeyLabel || label == serverKeyLabel {
		t.keys[[2]string{label, random}] = key
	}
	return true
}

// tlsConnection decrypts a connection.
type tlsConnection struct {
	keys        tlsKeys
	random      string // the client random, in hexadecimal
	suite       uint16
	there, back tlsDirection
}

// tlsDirection decrypts what one end sends.
type tlsDirection struct {
	buf      []byte
	aead     cipher.AEAD // nil until the first key is known
	iv       []byte
	sequence uint64
	records  []tlsRecord // the records that have not arrived completely
	sent     tlsRecord   // the end offsets of the last record sent
	arrived  int64       // encrypted bytes
}

// tlsRecord holds the offset of a record's end, in the encrypted stream and in the decrypted
// stream.
type tlsRecord struct{ encrypted, plain int64 }

// decrypt takes more bytes of one end, and returns the data in all records that are complete.
func (c *tlsConnection) decrypt(back bool, b []byte) (plain []byte, err error) {
	d, label := &c.there, clientKeyLabel
	if back {
		d, label = &c.back, serverKeyLabel
	}
	d.buf = append(d.buf, b...)
	for len(d.buf) >= recordHead {
		size := recordHead + int(binary.BigEndian.Uint16(d.buf[3:]))
		if len(d.buf) < size {
			break
		}
		record := d.buf[:size]
		switch record[0] {
		case recordHandshake:
			c.readHello(back, record[recordHead:])
		case recordData:
			data, err := c.open(d, label, record)
			if err != nil {
				return nil, err
			}
			plain = append(plain, data...)
			d.sent.plain += int64(len(data))
		}
		d.sent.encrypted += int64(size)
		d.records = append(d.records, d.sent)
		d.buf = d.buf[size:]
	}
	return plain, nil
}

// readHello takes the random of the client, and the cipher suite that the server has chosen.
func (c *tlsConnection) readHello(back bool, message []byte) {
	const random = 6 // type 1, length 3, version 2
	if len(message) < random+33 {
		return
	}
	if !back {
		c.random = hex.EncodeToString(message[random:][:32])
		return
	}
	session := int(message[random+32])
	if at := random + 33 + session; len(message) >= at+2 {
		c.suite = binary.BigEndian.Uint16(message[at:])
	}
}

// open decrypts a record. It skips the records of the handshake, which are encrypted with another
// key.
func (c *tlsConnection) open(d *tlsDirection, label string, record []byte) ([]byte, error) {
	if d.aead == nil {
		secret := c.keys[[2]string{label, c.random}]
		if secret == nil {
			return nil, nil
		}
		var err error
		if d.aead, d.iv, err = newAEAD(c.suite, secret); err != nil {
			return nil, err
		}
	}
	nonce := make([]byte, len(d.iv))
	binary.BigEndian.PutUint64(nonce[len(nonce)-8:], d.sequence)
	for i := range nonce {
		nonce[i] ^= d.iv[i]
	}
	inner, err := d.aead.Open(nil, nonce, record[recordHead:], record[:recordHead])
	if err != nil {
		if d.sequence == 0 {
			return nil, nil
		}
		return nil, fmt.Errorf("TLS record %d: %w", d.sequence, err)
	}
	d.sequence++
	for len(inner) > 0 && inner[len(inner)-1] == 0 { // padding
		inner = inner[:len(inner)-1]
	}
	if len(inner) == 0 {
		return nil, errors.New("TLS record without a type")
	}
	if inner[len(inner)-1] != recordData {
		return nil, nil
	}
	return inner[:len(inner)-1], nil
}

// came records that n more encrypted bytes have arrived. It returns the offset in the decrypted
// stream up to which records are now complete, or 0 if these bytes complete no record.
func (d *tlsDirection) came(n int) (plain int64) {
	d.arrived += int64(n)
	for len(d.records) > 0 && d.records[0].encrypted <= d.arrived {
		plain, d.records = d.records[0].plain, d.records[1:]
	}
	return plain
}

// newAEAD derives the key and the iv of a traffic secret (RFC 8446, 7.3).
func newAEAD(suite uint16, secret []byte) (cipher.AEAD, []byte, error) {
	length, hash := 16, sha256.New
	switch suite {
	case suiteAES256:
		length, hash = 32, sha512.New384
	case suiteChaCha20:
		length = 32
	case suiteAES128:
	default:
		return nil, nil, fmt.Errorf("TLS cipher suite %#x is unknown", suite)
	}
	key, err1 := expandLabel(hash, secret, "key", length)
	iv, err2 := expandLabel(hash, secret, "iv", 12)
	if err := errors.Join(err1, err2); err != nil {
		return nil, nil, err
	}
	if suite == suiteChaCha20 {
		aead, err := chacha20poly1305.New(key)
		return aead, iv, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, nil, err
	}
	aead, err := cipher.NewGCM(block)
	return aead, iv, err
}

func expandLabel(h func() hash.Hash, secret []byte, label string, length int) ([]byte, error) {
	label = "tls13 " + label
	info := binary.BigEndian.AppendUint16(nil, uint16(length))
	info = append(append(info, byte(len(label))), label...)
	return hkdf.Expand(h, secret, string(append(info, 0)), length)
}
