// Package wasm builds a program of this module for GOOS=wasip1 GOARCH=wasm. Two modules that
// kvorum's Raft log needs do not compile for that target as published. The package patches copies
// of them, so the module cache and go.mod stay unchanged:
//
//	module cache -> <work>/modules-<hash>/<module>   copied and patched once, then reused
//	go.mod       -> <work>/<hash>.mod                plus replace lines to the copies, given to go build as -modfile
//
// A caller that needs further changes, such as the simulator, adds patches, replace lines or an
// overlay to Config.
package wasm
