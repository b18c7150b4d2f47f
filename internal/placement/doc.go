// Package placement decides which nodes hold the replicas of each shard, and which replica leads.
// It is pure computation: the same input gives the same plan, regardless of the order in which
// nodes and shards are listed.
//
// A good placement follows these rules, the most important first:
//
//  1. Each shard has as many replicas as the replication factor asks for, or one on every node if
//     there are fewer nodes.
//  2. No replica is on a node that is being drained or has been unreachable for too long.
//  3. The replicas of a shard are in different zones, and one of them is in the leader zone, if one
//     is configured.
//  4. The number of replicas on each node is proportional to the node's capacity.
//  5. No node holds much more data than another node of the same size (see exchange).
//
// Because shards grow, capacity.go restricts rules 3 to 5: they are not allowed to fill a node up,
// and a node that is almost full gives replicas to other nodes.
//
// [Rebalance] finds a good placement that is close to the current one. As long as rule 5 requires
// no exchange and no node runs out of capacity, the plan is optimal: no placement that satisfies
// rules 1 to 4 equally well can be reached by copying fewer bytes (see assign). Leaders are spread
// in the same way, by number and by load, within the leader zone if there is one.
//
// These rules apply to voters. Non-voting nodes hold only read replicas, which readreplicas.go
// places.
//
// [NextSplit] says when a shard is too large or too busy to be placed well.
//
// # Adding a rule
//
// The rules are in rules.go. A hard constraint removes a choice in replicaItems or leaderItems. A
// preference is a component of cost, and the position of the component is its priority. A reason to
// leave a shard unchanged belongs in waits. If the rule needs new input, add a field in cluster.go
// and fill it in internal/manager/observer.go. Explain the rule to operators in reasons.go, and add
// a case to plan_test.go.
//
// The solver (assign.go, mincostflow.go, exchange.go) needs to change only for a cost that depends
// on several choices at once, such as the cost of two replicas in one zone. plan.go turns the
// solver's result into steps in a safe order.
package placement
