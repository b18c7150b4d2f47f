// Package format has what the file formats of histories share: JSON lines that refuse unknown
// members, EDN and JSON as Jepsen writes them, and texts that show long values in short.
package format
