// Package vm runs a program in a WebAssembly instance that behaves like one host: with its
// own memory, disk (package disk), network (package vnet), clocks and random numbers. It answers
// all system calls of the program itself, because a WebAssembly engine would use the clock and the
// files of the real host.
//
// A VM runs until it waits for something, and only one VM runs at a time. All that it
// sees comes from the simulation, so a run can be repeated exactly.
//
// Start reading at Start and Machine. functions.go lists the system calls.
package vm
