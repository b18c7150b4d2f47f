// Package nodelog brings the log of a server to its output. The output may be a pipe that nobody
// reads, a reader that has ended, or a file on a full disk: none of them ever stops the server.
// Lines that don't get out are dropped, counted, and reported once the output works again. Messages
// that repeat are summed up, so that clients can't fill the disk with them.
package nodelog
