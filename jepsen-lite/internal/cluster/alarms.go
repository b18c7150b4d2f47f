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
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.running
	if p == nil {
		return false, nil
	}
	select {
	case <-p.ended:
	default:
		return false, nil
	}
	text, err := os.ReadFile(n.LogFile)
	if err != nil {
		return false, err
	}
	if p.cmd.ProcessState.ExitCode() != 1 || !bytes.Contains(text[n.logStart:], []byte(unreadableLog)) {
		return false, fmt.Errorf("%s ended unasked, and not by a read error: %v, see %s", n.Name, p.err, n.LogFile)
	}
	n.running, n.paused = nil, false
	n.http.CloseIdleConnections()
	return true, nil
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
