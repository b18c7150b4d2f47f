package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/alecthomas/kong"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/node/nodelog"
)

const (
	// afterGrace is how long the process waits for a hanging server after --shutdown-grace has
	// passed. Then the process exits anyway.
	afterGrace = 500 * time.Millisecond
	// flushTime is how long the process waits at exit for buffered output to be written.
	flushTime = 250 * time.Millisecond
	// flushTimeAfterQuit replaces flushTime after SIGQUIT, when the output includes the stacks of
	// all goroutines.
	flushTimeAfterQuit = time.Second
)

// server is the common part of serve, router and dev. A problem with the terminal, the output or
// the login session neither suspends nor ends a server. SIGTERM ends a server within a limited
// time, even if something hangs. Its goroutines end in runServer, or with the process if they hang.
type server struct {
	log      *nodelog.Log
	stdout   *nodelog.Writer
	settings *runningSettings
	grace    atomic.Int64       // --shutdown-grace
	quit     chan struct{}      // closed by SIGQUIT
	end      context.CancelFunc // starts the shutdown, as SIGTERM does
}

// logger returns the log of the server.
func (s *server) logger() *slog.Logger { return s.log.Logger() }

// metrics returns the metrics of the process, which are served together with those of the node or
// router.
func (s *server) metrics() []prometheus.Collector {
	return []prometheus.Collector{prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "kvorum_log_dropped_lines_total",
		Help: "Log lines that were dropped because the log's output was stuck or failed.",
	}, func() float64 { return float64(s.log.Writer().Dropped()) })}
}

// isServer reports whether the command runs until it is told to end.
func isServer(command *kong.Node) bool {
	return command != nil && command.Group != nil && command.Group.Key == "server"
}

// runServer runs a server command with outputs that never block it, and returns the exit code.
func runServer(p program, args []string, command *kong.Context, hangups hangups) int {
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	stderr, stuck := crashOutput(p.stderr)
	s := &server{log: nodelog.New(stderr, stuck), end: cancel, quit: make(chan struct{})}
	s.stdout = nodelog.NewWriter(p.stdout, func(lines uint64) []byte {
		return fmt.Appendf(nil, "(%s dropped)\n", counted(lines, "line was", "lines were"))
	}, nil)
	s.settings = newSettings(args, command, s.log)
	canChange(s.settings, "shutdown-grace", func(d time.Duration) { s.grace.Store(int64(d)) })
	defer s.standardLog()()
	defer s.handleSignals(hangups, hangups.closedTerminal(command, p.stdout, stderr))()

	p.ctx, p.stdout, p.stderr, p.server = ctx, s.stdout, s.log.Writer(), s
	err := s.run(ctx, func() error { return command.Run(&p) })
	s.log.SumUp()
	code, limit := report(p.stderr, err, commandLine{}), flushTime
	if errors.Is(err, errQuit) {
		limit = flushTimeAfterQuit
	}
	s.stdout.Close(flushTime)
	s.log.Close(limit)
	return code
}

// run returns when the command does, or when the command was told to end and has not done so in
// time.
func (s *server) run(ctx context.Context, command func() error) error {
	done := make(chan error, 1)
	go func() { done <- command() }()
	select {
	case err := <-done:
		return err
	case <-s.quit:
		return errQuit
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-s.quit:
		return errQuit
	case <-time.After(time.Duration(s.grace.Load()) + afterGrace):
		return errors.New("stopped, but not cleanly: something still hung when --shutdown-grace was over")
	}
}

// errQuit is the error of a server that got SIGQUIT.
var errQuit = errors.New("ended at once by SIGQUIT; the stacks of all goroutines are printed above")

// close calls stop, which ends the node or router in an orderly way. It gives up after
// --shutdown-grace.
func (s *server) close(stop func(context.Context) error) error {
	s.end() // start the shutdown timer in run, even if no signal arrived
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(s.grace.Load()))
	defer cancel()
	if err := stop(ctx); err != nil {
		return fmt.Errorf("stopped, but not cleanly: %w", err)
	}
	return nil
}

// standardLog sends the messages of the standard library, for example of net/http, to the server's
// log.
func (s *server) standardLog() (restore func()) {
	before, flags := log.Writer(), log.Flags()
	log.SetFlags(0)
	log.SetOutput(slog.NewLogLogger(s.logger().Handler(), slog.LevelDebug).Writer())
	return func() {
		log.SetOutput(before)
		log.SetFlags(flags)
	}
}
