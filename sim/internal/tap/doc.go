// Package tap checks that kvorum's nodes follow the rules of Raft. It decodes the Raft messages in
// the simulated network as they are sent. It shares no code with the nodes, so a bug in them cannot
// hide itself.
//
// A node's goroutines may send messages in a different order than the one in which Raft made its
// decisions. The package therefore checks a rule only where the order of the messages proves
// something. If a message that is still in flight may have removed an entry from a log, the entry
// counts as removed.
//
// The package uses two words with a specific meaning:
//
//   - An entry is committed when a majority has synced it in the entry's own term. A follower
//     shows that by its reply; for the leader see leaderdisk.go. A committed entry never changes.
//   - A promise is what a node must have stored, because others rely on it: the terms that it sent,
//     its votes, and the entries that it acknowledged or announced as committed.
//
// Start reading at Tap. Oracles and Probes list what is checked and what is counted.
package tap
