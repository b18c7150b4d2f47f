package load

import (
	"bytes"
	"fmt"
	"math/rand/v2"
)

const (
	// KeyBytes is the length of each key.
	KeyBytes   = 16
	stampBytes = 8
	// Keys end in one of these letters, which spreads them over the shards, because kvorum chooses
	// the shard by the last byte. Values are filled with the same letters. None of them needs
	// escaping in a URL or in JSON.
	letters = "ABCDEFGHIJKLMNOPQRSTUVWXabcdefghijklmnopqrstuvwx"
	// Values are cut from this many random letters, so that compression gains little.
	fillerBytes = 1 << 20
)

// Data is a set of keys with their values. A value consists of its key, a stamp that says which run
// wrote it, and letters that depend on the key. So each reply can be checked without a table.
type Data struct {
	Keys       int
	valueBytes int
	filler     []byte
}

// NewData returns keys with the numbers 0 to keys-1. valueBytes must be at least 24.
func NewData(keys, valueBytes int) *Data {
	d := &Data{Keys: keys, valueBytes: valueBytes, filler: make([]byte, fillerBytes+valueBytes)}
	random := rand.New(rand.NewPCG(1, 1))
	for i := range d.filler {
		d.filler[i] = letters[random.IntN(len(letters))]
	}
	return d
}

// AppendKey appends the key with this number.
func AppendKey(to []byte, number int) []byte {
	to = appendDigits(append(to, 'k'), number, KeyBytes-2)
	return append(to, letters[number%len(letters)])
}

// KeyOfShard returns the number of a random key in a shard of a new cluster with up to 12 shards.
func (d *Data) KeyOfShard(shard, shards int) int {
	for {
		if number := rand.IntN(d.Keys); int(letters[number%len(letters)])%shards == shard {
			return number
		}
	}
}

func appendDigits(to []byte, number, digits int) []byte {
	to = append(to, make([]byte, digits)...)
	for i := range digits {
		to[len(to)-1-i] = '0' + byte(number%10)
		number /= 10
	}
	return to
}

func (d *Data) fillerOf(number int) []byte {
	return d.filler[number*7919%fillerBytes:][:d.valueBytes-KeyBytes-stampBytes]
}

// set fills p with the key that has this number and its value. It reuses the memory of p.
func (d *Data) set(p *Pair, number, stamp int) {
	p.Value = appendDigits(AppendKey(p.Value[:0], number), stamp, stampBytes)
	p.Value = append(p.Value, d.fillerOf(number)...)
	p.Key = p.Value[:KeyBytes]
}

// check accepts a value of this key with any stamp.
func (d *Data) check(number int, key, value []byte) error {
	if len(value) != d.valueBytes || !bytes.HasPrefix(value, key) || !bytes.HasSuffix(value, d.fillerOf(number)) {
		return fmt.Errorf("%w: %s has the value %.40q", ErrWrong, key, value)
	}
	return nil
}
