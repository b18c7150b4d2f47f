package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Go's messages for SIGBUS, which means that a page of a mapped file could not be read. If several
// threads meet such pages at the same time, the first message comes more than once.
const (
	busFault  = "fatal error: fault\n"
	busSignal = "[signal SIGBUS"
)

// logSection is a part of a log file, in bytes.
type logSection struct{ from, to int }

// unreadableLog is in the message with which a node ends itself after a read error.
const unreadableLog = "cannot be read ("

// EndedByReadError reports whether the node has ended because its log could not be read: with a
// message, or by SIGBUS as older programs do. It is not an alarm, and the node can be started
// again.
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
	own := text[n.logStart:]
	bySignal := bytes.Contains(own, []byte(busFault)) && bytes.Contains(own, []byte(busSignal))
	withMessage := p.cmd.ProcessState.ExitCode() == 1 && bytes.Contains(own, []byte(unreadableLog))
	if !bySignal && !withMessage {
		return false, fmt.Errorf("%s ended unasked, and not by a read error: %v, see %s", n.Name, p.err, n.LogFile)
	}
	n.sigbusEnds = append(n.sigbusEnds, logSection{n.logStart, len(text)})
	n.running, n.paused = nil, false
	n.http.CloseIdleConnections()
	return true, nil
}

// Alarms returns messages that no node may ever write to its log: panics, including those in
// request handlers, after which net/http continues, and reports of the race detector.
func (c *Cluster) Alarms() (alarms []string, err error) {
	for _, n := range c.Nodes {
		found, reading := alarmsIn(n.Name, n.LogFile, n.sigbusEnds)
		alarms, err = append(alarms, found...), errors.Join(err, reading)
	}
	return alarms, err
}

// AlarmsIn does the same for the logs of the given nodes in a folder.
func AlarmsIn(folder string, nodes []string) (alarms []string, err error) {
	for _, name := range nodes {
		found, reading := alarmsIn(name, filepath.Join(folder, name+".log"), nil)
		alarms, err = append(alarms, found...), errors.Join(err, reading)
	}
	return alarms, err
}

// alarmsIn reads one log. sigbusEnds are the sections of processes that may have ended by SIGBUS.
func alarmsIn(name, logFile string, sigbusEnds []logSection) (alarms []string, err error) {
	text, err := os.ReadFile(logFile)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	checked, at := []byte("\n"), 0
	for _, s := range sigbusEnds {
		checked = append(append(checked, text[at:s.from]...), bytes.ReplaceAll(text[s.from:s.to], []byte(busFault), nil)...)
		at = s.to
	}
	checked = append(checked, text[at:]...)
	for _, bad := range []string{"\npanic:", "fatal error:", "WARNING: DATA RACE", "the handler of a request panicked"} {
		if bytes.Contains(checked, []byte(bad)) {
			alarms = append(alarms, fmt.Sprintf("the log of %s holds %q", name, strings.TrimSpace(bad)))
		}
	}
	return alarms, err
}
