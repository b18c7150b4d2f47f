// Package placement decides which node holds which replicas, and which of them lead. It only
// computes: the same input gives the same plan, in whatever order nodes and shards are listed.
//
// A placement is good if, in this order of importance,
//
//  1. each shard has as many replicas as the replication factor asks for, or as there are nodes,
//  2. no replica is on a node that is drained or has been unreachable for too long,
//  3. the replicas of a shard are in different zones, one of them in the zone of leaders,
//  4. the numbers of replicas on the nodes are in proportion to their capacities,
//  5. no node has much more data than another of its size (see exchange).
//
// Shards grow, so capacity.go limits rules 3 to 5: they fill no node, and one that is almost full
// gives replicas to others.
//
// [Rebalance] finds such a placement near the present one. While no exchange for the fifth rule is
// needed and no node runs out of capacity, no placement that is as good by rules 1 to 4 can be
// reached by copying fewer bytes (see assign). Leaders are spread in the same way, by number and by
// load, over the zone of leaders if there is one.
//
// These rules are about voters. Non-voting nodes have only read replicas: see readreplicas.go.
//
// [NextSplit] says when a shard is too large or too busy to be placed well.
//
// # Adding a rule
//
// Rules are in rules.go. A hard rule removes a choice in replicaItems or leaderItems. A preference
// is a component of cost, whose position is its priority. A reason not to move belongs in waits.
// New input is a field in cluster.go, which internal/manager/observer.go fills in. Explain the rule
// to operators in reasons.go, and add a case to plan_test.go.
//
// The solver (assign.go, mincostflow.go, exchange.go) changes only for a cost that depends on
// several choices, as that of zones does. plan.go turns its result into steps in a safe order.
package placement
