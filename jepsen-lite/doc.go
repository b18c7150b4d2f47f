// Package jepsenlite tests real kvorum processes with real files and sockets under load: kill -9,
// pauses, full and stalled disks, and wrong data directories. It contains only tests. They use the
// packages jepsen-lite/internal/cluster (processes), jepsen-lite/internal/faultfs (disks whose
// power can be cut) and jepsen-lite/internal/netns (networks that can be cut).
//
// The tests have the build tag integration. They need root, HAProxy, Docker and Chromium. The tag
// nightly adds tests and makes others longer. The directory of a failed test (data, logs, history)
// is kept, and its path is printed. KVORUM_RUNS sets the parent of these directories.
package jepsenlite
