// Package namespace keeps the keys of locks, elections and queues under the prefix of their name,
// so that a token for that prefix may write them.
package namespace

import "strings"

// Split cuts a name after its last ":" or "/". Without either, the prefix is empty.
func Split(name string) (prefix, base string) {
	i := strings.LastIndexAny(name, ":/") + 1
	return name[:i], name[i:]
}
