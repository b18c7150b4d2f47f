package embedded

import (
	"cmp"
	"regexp"
)

// A quoted command is matched as a whole, so that it keeps its flags.
var commandOrFlag = regexp.MustCompile(`'kvorum [^']*'|\B--[a-z-]+`)

// nodeError is an error of a node, with fields of Config in place of the flags of `kvorum serve`.
type nodeError struct{ cause error }

func (e nodeError) Unwrap() error { return e.cause }

func (e nodeError) Error() string {
	fieldOfFlag := map[string]string{"--data": "Config.DataDir", "--listen": "Config.Listen", "--memory-quota": "Config.MemoryQuota"}
	return "embedded kvorum: " + commandOrFlag.ReplaceAllStringFunc(e.cause.Error(), func(match string) string {
		return cmp.Or(fieldOfFlag[match], match)
	})
}
