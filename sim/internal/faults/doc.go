// Package faults defines the fault classes, generates faults from a seed, and injects them into a
// cluster.
//
// To add a fault, add an entry to the table of its family, such as disk.go or clock.go; classes.go
// lists the families. The tests also require a row in sim/SCHEDULE.md and a check of the fault's
// effect (faults_test.go). The files draw_*.go generate combinations of faults, and Nemesis begins
// and ends them.
package faults
