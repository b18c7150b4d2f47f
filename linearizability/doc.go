// Package linearizability checks whether a recorded history of a key-value store is linearizable.
// It works for any store whose keys are registers, and does not depend on kvorum.
//
// Check gives a verdict for each key and for the whole history. It searches for a linearization
// with porcupine. If it also gets the commit log of the store, it replays that as well, which
// decides histories that are too hard for the search.
//
// To read and write files:
//
//   - ReadHistory, Reader and Writer: histories as JSON lines
//   - ReadEDN and ReadJepsenJSON: register histories of Jepsen
//   - ReadCommits and CommitWriter: commit logs
//   - WriteReport: a report as an HTML page and text
//
// The names of the source files begin with the part that they belong to: history, split, search,
// replay, report and jepsen. README.md describes the file formats and what exactly is checked.
package linearizability
