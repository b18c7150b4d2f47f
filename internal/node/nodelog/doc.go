// Package nodelog writes a server's log without ever blocking the server, even if the output is a
// pipe that nobody reads, a pipe whose reader has exited, or a file on a full disk. Lines that
// cannot be written are dropped and counted, and the count is logged once the output works again.
// Repeated messages are summarized, so that clients cannot fill the disk with them.
package nodelog
