// Package schedule describes a simulation as data: the number of nodes, their flags, the clients
// and the faults. A schedule is generated from a seed or read from a JSON file, so it can be
// changed, shortened and run again. sim/SCHEDULE.md describes the file.
//
// Start reading at Schedule; swarm.go generates schedules from seeds.
package schedule
