// Package faults has the fault classes, draws them from a seed, and injects them into a cluster.
//
// A new fault is one entry in the table of its family, such as disk.go or clock.go; classes.go
// lists the families. Tests also ask for a row in sim/SCHEDULE.md, and for its effect on a probe
// (faults_test.go). The files draw_*.go combine faults, and Nemesis begins and ends them.
package faults
