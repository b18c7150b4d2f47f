// Package protocol defines how a shard splits and how its replicas move between nodes, as a small
// model that shares no code with the server. Its test tries all orders of steps, restarts and lost
// disks within some bounds, and shows for each rule of the protocol what goes wrong without it.
//
// Shard A hands some of its slots to a new shard B. The data of these slots, which is B's initial
// state, is called the part. B begins on the nodes of A, without copying data over the network, and
// its replicas can move to other nodes afterwards.
//
//   - rules.go lists the rules,
//   - state.go defines the state of a cluster,
//   - steps.go lists the steps. Each is a function in split.go, move.go or faults.go,
//   - raft.go models the necessary parts of Raft,
//   - always.go has the invariants,
//   - search.go looks for the shortest sequence of steps that breaks an invariant.
//
// The model has no time, and allows one lost disk at a time. Steps that need answers from several
// nodes, such as an election, are atomic: a step that fails halfway is treated as if it had not
// begun. A's own Raft group is assumed to work.
//
// go test -v prints, for each rule, the shortest sequence of steps that breaks an invariant if the
// rule is left out.
package protocol
