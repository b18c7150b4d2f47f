// Package protocol defines how a shard splits and how its replicas move between nodes, as a small
// model that shares no code with the program. Its test tries all orders of steps, restarts and lost
// disks within some bounds, and shows for each rule of the protocol what goes wrong without it.
//
// Shard A hands some of its slots to a new shard B. B begins on the nodes of A, without copying
// data over the network, and its replicas can move to other nodes afterwards.
//
//   - rules.go lists the rules,
//   - state.go says what a cluster is made of,
//   - steps.go lists the steps. Each is a function in split.go, move.go or faults.go,
//   - raft.go has what the model needs of Raft,
//   - always.go has what must always hold,
//   - search.go looks for the shortest sequence of steps that breaks it.
//
// The model has no time, and one lost disk at a time. Steps that need answers of several nodes,
// such as an election, happen at once: one that fails halfway is like one that did not begin. A's
// own Raft group is assumed to work.
//
// go test -v prints, for each rule, the shortest sequence that breaks something without it.
package protocol
