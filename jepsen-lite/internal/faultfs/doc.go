// Package faultfs is a file system whose power can be cut. It is mounted with FUSE at the data
// directory of a node. Programs see all their changes, but the backing directory only gets what was
// synced: the content of a file by an fsync of the file, and a new, renamed or removed name by an
// fsync of its directory. All other changes are in memory, and a power cut discards them. A Plan
// and a seed can let some of them survive: the first ones, a random subset, or a part of the last
// write. After a power cut the directory is mounted again, which also clears the kernel's cache.
// The kernel turns a write with O_DSYNC into a write and an fsync, also with O_DIRECT.
//
// Other faults are slow and blocked fsyncs, EIO, a full disk, and an fsync that does nothing, which
// Raft does not promise to survive. Each fault has a counter, which shows whether it had an effect.
//
// A child process serves the file system. It is this program, started again (ServeIfAsked). A
// process must not map files of a file system that it serves itself, because it can deadlock: a
// page fault blocks a thread that Go's garbage collector waits for, and the thread that would
// answer the page fault waits for the garbage collector. When the parent dies, the input of the
// child ends, and the child unmounts and exits.
//
// Limits: data that is never synced stays in memory. During an fsync the kernel blocks other writes
// to the same file or directory. Modes and times are durable at once, and hard and symbolic links
// are refused, because kvorum does not depend on them.
package faultfs
