package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// unreadableLog is part of the message that a node logs when it exits because of a read error.
const unreadableLog = "cannot be read ("

// EndedByReadError reports whether the node has exited because it could not read its Raft log. Such
// an exit is expected, and the node can be started again. Any other exit is returned as an error.
func (n *Node) EndedByReadError() (ended bool, err error) {
	if ended, err = n.AcceptEnd(1, unreadableLog); ended {
		n.http.CloseIdleConnections()
	}
	return ended, err
}

// Alarms searches the logs of the nodes for messages that must never appear: panics and reports of
// the race detector. This includes panics in request handlers, which do not end the process.
func (c *Cluster) Alarms() (alarms []string, err error) {
	for _, n := range c.Nodes {
		found, reading := alarmsIn(n.Name, n.LogFile)
		alarms, err = append(alarms, found...), errors.Join(err, reading)
	}
	return alarms, err
}

// AlarmsIn is like Cluster.Alarms for the log files of the given nodes in a directory.
func AlarmsIn(directory string, nodes []string) (alarms []string, err error) {
	for _, name := range nodes {
		found, reading := alarmsIn(name, filepath.Join(directory, name+".log"))
		alarms, err = append(alarms, found...), errors.Join(err, reading)
	}
	return alarms, err
}

func alarmsIn(name, logFile string) (alarms []string, err error) {
	text, err := os.ReadFile(logFile)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	checked := append([]byte("\n"), text...)
	for _, bad := range []string{
		"\npanic:", "fatal error:", "WARNING: DATA RACE", "the handler of a request panicked",
	} {
		if bytes.Contains(checked, []byte(bad)) {
			alarms = append(alarms, fmt.Sprintf("the log of %s holds %q", name, strings.TrimSpace(bad)))
		}
	}
	return alarms, err
}
