package embedded

import (
	"cmp"
	"regexp"
)

// commandOrFlag matches a flag or a quoted command in an error text. A quoted command is matched as
// a whole, so that the flags inside it are not replaced.
var commandOrFlag = regexp.MustCompile(`'kvorum [^']*'|\B--[a-z-]+`)

// nodeError wraps an error of a node. Its text names the fields of Config instead of the
// corresponding flags of `kvorum serve`.
type nodeError struct{ cause error }

func (e nodeError) Unwrap() error { return e.cause }

func (e nodeError) Error() string {
	fieldOfFlag := map[string]string{
		"--data":         "Config.DataDir",
		"--listen":       "Config.Listen",
		"--memory-quota": "Config.MemoryQuota",
	}
	return "embedded kvorum: " + commandOrFlag.ReplaceAllStringFunc(e.cause.Error(), func(match string) string {
		return cmp.Or(fieldOfFlag[match], match)
	})
}
