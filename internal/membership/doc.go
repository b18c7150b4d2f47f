// Package membership knows which cluster a node belongs to. It keeps the node's record on disk, and
// creates a new cluster together with the other nodes or finds the one that is there.
//
// How a cluster is created. All nodes are started with the same list of addresses:
//
//  1. Each node asks all addresses who is there. If one belongs to a cluster, the node joins that.
//  2. An administrator calls Init at any node, which passes it to the node at the first address.
//     Only if all answer, and none belongs to a cluster, that node proposes a plan: a random
//     cluster id, the nodes with the ids of their disks, and the first shards. It serves one call
//     at a time, and does not go on with one that has failed.
//  3. Each node stores the plan durably before it accepts it. It accepts no plan of another
//     proposer, so it is never in two clusters.
//  4. When all have accepted, the proposer stores that the cluster is created, and tells the
//     others. Whoever hears that a plan with its own disk is created takes it over. Only then
//     replicas start.
//
// So each replica knows the disks of all other replicas before it votes for the first time. If the
// proposer loses its disk between steps 3 and 4, nobody has started yet, and the others forget its
// plan.
//
// A node that has lost its data looks like a new one, so it waits. It finds its cluster in step 1,
// or the leader of shard 0 invites it. While replicas of that cluster call it, it refuses Init even
// if its list names no other node.
//
// A node without a list creates a cluster of its own at once.
package membership
