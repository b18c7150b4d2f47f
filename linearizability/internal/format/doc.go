// Package format contains the code that the history file formats share: JSON lines that refuse
// unknown members, EDN and JSON as Jepsen writes them, and the shortening of long values for
// display.
package format
