package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// unreadableLog is in the message with which a node ends itself after a read error.
const unreadableLog = "cannot be read ("

// EndedByReadError reports whether the node has ended because its log could not be read. That is
// not an alarm, and the node can be started again.
func (n *Node) EndedByReadError() (ended bool, err error) {
	if ended, err = n.AcceptEnd(1, unreadableLog); ended {
		n.http.CloseIdleConnections()
	}
	return ended, err
}

// Alarms returns messages that no node may ever write to its log: panics, including those in
// request handlers, after which net/http continues, and reports of the race detector.
func (c *Cluster) Alarms() (alarms []string, err error) {
	for _, n := range c.Nodes {
		found, reading := alarmsIn(n.Name, n.LogFile)
		alarms, err = append(alarms, found...), errors.Join(err, reading)
	}
	return alarms, err
}

// AlarmsIn does the same for the logs of the given nodes in a directory.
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
	for _, bad := range []string{"\npanic:", "fatal error:", "WARNING: DATA RACE", "the handler of a request panicked"} {
		if bytes.Contains(checked, []byte(bad)) {
			alarms = append(alarms, fmt.Sprintf("the log of %s holds %q", name, strings.TrimSpace(bad)))
		}
	}
	return alarms, err
}
