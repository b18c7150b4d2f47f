package store

import "bytes"

// appendTableOptions appends the last part of the frame of a table: its settings. A table with the
// defaults has no such part.
func appendTableOptions(dst []byte, t *Table) []byte {
	if t.Settings == DefaultSettings() {
		return dst
	}
	return appendSettings(dst, t.Settings.AsChange())
}

func decodeTableOptions(c *cursor, t *Table) {
	encoded := c.b
	if t.Settings = DefaultSettings(); len(encoded) == 0 {
		return
	}
	t.Settings = t.Settings.with(decodeSettings(c))
	if !bytes.Equal(encoded, appendTableOptions(nil, t)) { // each state has one encoding (S4)
		c.fail()
	}
}
