package main

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kvorum/kvorum/internal/node/nodelog"
)

// runningSettings holds the flags of a running server, and can reload them. Changes to some flags
// take effect at once; others need a restart.
type runningSettings struct {
	args []string // the arguments of the command line
	log  *nodelog.Log
	mu   struct {
		sync.Mutex // guards the rest
		running    map[string]any
		// changes holds, for each flag that can change without a restart, the function that applies
		// a new value.
		changes map[string]func(value any)
	}
}

func newSettings(args []string, command *kong.Context, log *nodelog.Log) *runningSettings {
	s := &runningSettings{args: args, log: log}
	s.mu.running = flagValues(command)
	s.setLog()
	setLog := func(any) { s.setLog() }
	s.mu.changes = map[string]func(any){"log-level": setLog, "log-format": setLog}
	return s
}

// canChange calls change with the current value of the flag, and again whenever the value changes
// while the server runs.
func canChange[T any](s *runningSettings, flag string, change func(T)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.changes[flag] = func(value any) { change(value.(T)) }
	s.mu.changes[flag](s.mu.running[flag])
}

// flagValues returns the value of each flag of the command, from whatever source.
func flagValues(command *kong.Context) map[string]any {
	values := map[string]any{}
	for _, flag := range command.Flags() {
		if flag.Name != "help" && flag.Name != "version" {
			values[flag.Name] = flag.Target.Interface()
		}
	}
	return values
}

// setLog applies the current level and format to the log.
func (s *runningSettings) setLog() {
	level := nodelog.LevelOff
	if name, _ := s.mu.running["log-level"].(string); name != "off" {
		level = slog.LevelInfo
		_ = level.UnmarshalText([]byte(name)) // kong has checked it against the enumeration
	}
	s.log.Set(level, s.mu.running["log-format"] == "json")
}

// slowReload is the time after which the log says that reading the file takes long.
const slowReload = 10 * time.Second

// reload reads the command line, the environment and the file of --config again, with the usual
// precedence, and applies the changes. After an error, nothing changes.
func (s *runningSettings) reload() {
	slow := time.AfterFunc(slowReload, func() {
		s.log.Logger().
			Warn("the configuration is still being read: is the file of --config a pipe that nobody writes to?")
	})
	defer slow.Stop()
	fresh, err := s.read()
	if err != nil {
		s.log.Logger().Error("the configuration was not read again, all stays as it was", "error", oneLine(err))
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var changed, restart []string
	for _, name := range slices.Sorted(maps.Keys(fresh)) {
		if value := fresh[name]; !reflect.DeepEqual(value, s.mu.running[name]) {
			change, ok := s.mu.changes[name]
			if !ok {
				restart = append(restart, name)
				continue
			}
			changed = append(changed, fmt.Sprintf("%s=%v", name, value))
			s.mu.running[name] = value
			change(value)
		}
	}
	if len(changed)+len(restart) == 0 {
		s.log.Answer("the configuration was read again: nothing has changed")
		return
	}
	s.log.Answer("the configuration was read again", "changed", strings.Join(changed, " "), "needs_a_restart",
		strings.Join(restart, " "))
}

// read returns the flags as a new process would read them.
func (s *runningSettings) read() (map[string]any, error) {
	command, _, err := parse(new(commands), s.args, io.Discard, io.Discard)
	if err != nil {
		return nil, err
	}
	if checked, ok := command.Selected().Target.Addr().Interface().(interface{ check() error }); ok {
		if err := checked.check(); err != nil {
			return nil, err
		}
	}
	return flagValues(command), nil
}
