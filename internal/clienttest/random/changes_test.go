package random

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// logDelay is more than the time from a change to its entry in the change log.
const logDelay = 10 * time.Millisecond

// change is what one write, deletion or expiry has made of a key.
type change struct {
	kind     string // the kind of its event; "" for the state before the first change
	revision uint64
	value    string
	hasTTL   bool
	deadline time.Time
	seen     time.Duration
}

func (c change) isPresent() bool { return c.kind == wire.EventPut }

func (c change) String() string {
	return fmt.Sprintf("{%v %s revision %d %s}", c.seen, c.kind, c.revision, describeValue([]byte(c.value)))
}

// changeLog has every change of every key. It comes from a watch at the node, without faults.
type changeLog struct {
	mu    sync.Mutex
	byKey map[string][]change
}

// follow starts the watch, which ends with ctx.
func (l *changeLog) follow(ctx context.Context, node *upstream) error {
	response, err := node.send(ctx, http.MethodGet, wire.PathWatch+"?prefix=", http.Header{}, nil)
	if err != nil {
		return err
	}
	go func() {
		defer response.Body.Close()
		if err := l.read(response.Body); ctx.Err() == nil {
			node.report.add("the watch at the node has ended: %v", err)
		}
	}()
	return nil
}

func (l *changeLog) read(stream io.Reader) error {
	kind := ""
	for lines := bufio.NewReader(stream); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return err
		}
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if name == "event" {
			kind = text
		}
		if name != "data" || kind == wire.EventReady {
			continue
		}
		var event wire.KeyEvent
		if err := json.Unmarshal([]byte(text), &event); err != nil {
			return err
		}
		l.add(string(event.Key), change{
			kind:     kind,
			revision: event.Revision,
			value:    string(event.Value),
			hasTTL:   event.TTL != 0,
			deadline: event.ExpiresAt,
			seen:     now(),
		})
	}
}

func (l *changeLog) add(key string, c change) {
	history := l.of(key)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byKey[key] = append(history, c)
}

// of returns the states of a key in order. The first state is that of the absent key.
func (l *changeLog) of(key string) []change {
	l.mu.Lock()
	defer l.mu.Unlock()
	if history := l.byKey[key]; history != nil {
		return history
	}
	return []change{{}}
}

func (l *changeLog) latest(key string) change {
	history := l.of(key)
	return history[len(history)-1]
}

func (l *changeLog) keysWith(prefix string) (keys []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key := range l.byKey {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	return keys
}

// positionOf returns the position of the change with a revision, or -1.
func positionOf(history []change, revision uint64) int {
	return slices.IndexFunc(history, func(c change) bool { return c.kind != "" && c.revision == revision })
}
