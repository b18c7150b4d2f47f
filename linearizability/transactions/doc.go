// Package transactions checks whether a recorded history of transactions is strictly serializable:
// whether there is one order of all transactions that explains what each of them read, and in which
// a transaction that ended before another one began comes first. The store can be any; the package
// does not depend on kvorum.
//
// Check builds the graph of dependencies (Adya, Weak Consistency, 1999): who read whose write, who
// replaced it, and who ended before whom. Each circle in it is a violation. How the versions of a
// key are ordered is known from revisions, or inferred from what was read, as in Elle (Kingsbury
// and Alvaro, 2020). The time grows about linearly with the history.
//
// To read and write files:
//
//   - ReadHistory, Reader and Writer: histories as JSON lines
//   - ReadEDN and ReadJepsenJSON: histories of Jepsen with :f :txn
//   - WriteReport: a report as an HTML page and text
//
// The steps of a check, in order: index, versions (one file for each model), graph, cycle,
// complete.
package transactions
