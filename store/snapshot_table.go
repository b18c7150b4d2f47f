package store

import "bytes"

// appendTableOptions appends the last part of the frame of a table: its settings, and the read
// replicas of each shard.
func appendTableOptions(dst []byte, t *Table) []byte {
	dst = appendSettings(dst, t.Settings.AsChange())
	for s := range t.next() {
		dst = appendMembers(dst, t.ReadReplicas[s])
	}
	return dst
}

func decodeTableOptions(c *cursor, t *Table) {
	encoded := c.b
	t.Settings = DefaultSettings().with(decodeSettings(c))
	for s := range t.next() {
		t.addReadReplicas(s, decodeMembers(c))
	}
	if !bytes.Equal(encoded, appendTableOptions(nil, t)) { // each state has one encoding (S4)
		c.fail()
	}
}
