package nodelog

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"math"
	"sync/atomic"
	"time"
)

// LevelOff is above the level of every message.
const LevelOff = slog.Level(math.MaxInt)

// Log is the log of a server. Its level and format may change at any time.
type Log struct {
	writer  *Writer
	level   slog.LevelVar
	json    atomic.Bool
	plain   *handler // without summing up
	repeats *repeats
}

// New makes a log on out, with messages of slog.LevelInfo and above, as text. stuck is as for
// NewWriter. Close ends its goroutine.
func New(out io.Writer, stuck func(bool)) *Log {
	l := &Log{}
	l.writer = NewWriter(out, l.droppedLines, stuck)
	l.plain = l.handlerOn(l.writer)
	l.repeats = newRepeats()
	return l
}

// Set chooses the lowest level that is written, and JSON or text.
func (l *Log) Set(level slog.Level, json bool) {
	l.level.Set(level)
	l.json.Store(json)
}

// Logger gives the logger for all parts of the server. It sums up messages that repeat, unless the
// level is slog.LevelDebug or lower.
func (l *Log) Logger() *slog.Logger { return slog.New(repeatHandler{l.plain, l.repeats}) }

// Answer writes a message at slog.LevelInfo whatever level was chosen, unless that is LevelOff: the
// reply to an operator.
func (l *Log) Answer(message string, attributes ...any) {
	if l.level.Level() == LevelOff {
		return
	}
	r := slog.NewRecord(time.Now(), slog.LevelInfo, message, 0)
	r.Add(attributes...)
	_ = l.plain.Handle(context.Background(), r) // a Writer does not fail
}

// Writer is the way to the output for text that is no message. The same bounds hold for it.
func (l *Log) Writer() *Writer { return l.writer }

// SumUp writes now what was summed up until now, so that it does not follow a last message.
func (l *Log) SumUp() { l.repeats.flush() }

// Close writes what was summed up and brings out what waits, for at most limit.
func (l *Log) Close(limit time.Duration) {
	l.SumUp()
	l.writer.Close(limit)
}

func (l *Log) droppedLines(lines uint64) []byte {
	var out bytes.Buffer
	r := slog.NewRecord(time.Now(), slog.LevelWarn, "log lines were dropped: the log's output was stuck or failed", 0)
	r.Add("lines", lines)
	_ = l.handlerOn(&out).Handle(context.Background(), r) // a Buffer does not fail
	return out.Bytes()
}

// handler writes in the format that the log has at that moment.
type handler struct {
	log        *Log
	text, json slog.Handler
}

func (l *Log) handlerOn(out io.Writer) *handler {
	all := &slog.HandlerOptions{Level: slog.Level(math.MinInt)} // Enabled below decides
	return &handler{l, slog.NewTextHandler(out, all), slog.NewJSONHandler(out, all)}
}

// Enabled implements slog.Handler.
func (h *handler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= h.log.level.Level()
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	if h.log.json.Load() {
		return h.json.Handle(ctx, r)
	}
	return h.text.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attributes []slog.Attr) slog.Handler {
	return &handler{h.log, h.text.WithAttrs(attributes), h.json.WithAttrs(attributes)}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.log, h.text.WithGroup(name), h.json.WithGroup(name)}
}
