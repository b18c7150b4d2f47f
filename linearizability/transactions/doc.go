// Package transactions checks whether a recorded history of transactions is strictly serializable.
// That is the case if some serial order of all transactions explains what each of them read, and
// respects real time: a transaction that ended before another one began comes first. The package
// works for any store, and does not depend on kvorum.
//
// Check builds the dependency graph of the transactions (Adya, Weak Consistency, 1999). Its edges
// say which transaction read or overwrote another one's write, and which one ended before another
// one began. Each cycle in the graph is a violation. The order of a key's versions is known from
// revisions, or is inferred from the reads, as in Elle (Kingsbury and Alvaro, 2020). The running
// time grows about linearly with the size of the history.
//
// To read and write files:
//
//   - ReadHistory, Reader and Writer: histories as JSON lines
//   - ReadEDN and ReadJepsenJSON: histories of Jepsen with :f :txn
//   - WriteReport: a report as an HTML page and text
//
// A check has these steps: it indexes the keys and writes (index.go), orders the versions of each
// key (one file for each model), builds the graph (graph.go), searches for cycles (cycle.go), and,
// if there is none, constructs a serial order (order.go).
package transactions
