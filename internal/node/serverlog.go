package node

import (
	"bytes"
	"log"
	"log/slog"
)

// handlerPanicMessage is logged as an error when the handler of a request panics: that is always a
// bug. net/http closes the connection, and the process continues.
const handlerPanicMessage = "the handler of a request panicked"

// newServerLog passes messages of net/http to the structured log. They concern single connections,
// so their level is debug, except for panics.
func newServerLog(to *slog.Logger) *log.Logger { return log.New(serverLog{to}, "", 0) }

type serverLog struct{ to *slog.Logger }

// Write implements io.Writer.
func (l serverLog) Write(text []byte) (int, error) {
	line := bytes.TrimSpace(text)
	if bytes.HasPrefix(line, []byte("http: panic serving")) || bytes.HasPrefix(line, []byte("http2: panic serving")) {
		l.to.Error(handlerPanicMessage, "message", string(line))
	} else {
		l.to.Debug("http", "message", string(line))
	}
	return len(text), nil
}
