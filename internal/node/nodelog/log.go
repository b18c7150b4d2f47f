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
	plain   *handler // writes every message, without summarizing repeats
	repeats *repeats
}

// New creates a log that writes messages of slog.LevelInfo and above to out, as text. See NewWriter
// for stuck. Call Close to stop the log's goroutine.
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

// Logger returns the logger for all parts of the server. It summarizes repeated messages, unless
// the level is slog.LevelDebug or lower.
func (l *Log) Logger() *slog.Logger { return slog.New(repeatHandler{l.plain, l.repeats}) }

// Answer logs a reply to an operator's action. The message has slog.LevelInfo, but is written at
// every configured level except LevelOff.
func (l *Log) Answer(message string, attributes ...any) {
	if l.level.Level() == LevelOff {
		return
	}
	r := slog.NewRecord(time.Now(), slog.LevelInfo, message, 0)
	r.Add(attributes...)
	_ = l.plain.Handle(context.Background(), r) // a Writer does not fail
}

// Writer returns the underlying Writer, for raw text that is not a log message. The same limits on
// waiting and queueing apply.
func (l *Log) Writer() *Writer { return l.writer }

// SumUp writes the pending summaries of repeated messages now. Call it before a final message, so
// that no summary appears after that message.
func (l *Log) SumUp() { l.repeats.flush() }

// Close writes the pending summaries and flushes the queue, waiting for at most limit.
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
