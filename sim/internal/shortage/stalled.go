package shortage

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/network"
)

// The modes of Stall name the requests that it sends.
const (
	Gets         = "get"
	Listings     = "list"
	Batches      = "batch"
	Transactions = "transaction" // each deletes an absent key, and reads the large values
	Watches      = "watch"       // meanwhile the large values are written again and again
	Uploads      = "upload"      // puts whose body never ends
	Heads        = "head"        // requests whose head never ends
)

// StalledModes lists the modes of Stall.
func StalledModes() []string {
	return []string{Gets, Listings, Batches, Transactions, Watches, Uploads, Heads}
}

const (
	unreadPrefix = greedyPrefix + "unread/"
	unreadValues = 4
)

// Stall stores a few values of l.Bytes in shard 0. It then sends l.Count requests for these values
// to the first endpoint, and never reads the bodies of the replies. It returns when ctx ends.
func (l Load) Stall(ctx context.Context) (err error) {
	if l.Cluster, err = l.asApplication(ctx, "stalled", greedyPrefix); err != nil {
		return err
	}
	writer := l.connect(callTimeout)
	defer writer.Close()
	var keys []string
	for i := range unreadValues {
		keys = append(keys, l.keyIn(0, fmt.Sprint(unreadPrefix, i)))
	}
	writeValues := func() {
		for _, key := range keys {
			putUnlessFull(ctx, writer, key, make([]byte, l.Bytes))
		}
	}
	writeValues()
	l.Began()
	var stalled sync.WaitGroup
	defer stalled.Wait()
	for range l.Count {
		stalled.Go(func() {
			if unfinished, err := l.beginRequest(ctx, keys); err == nil { // a node may refuse the client
				<-ctx.Done()
				_ = unfinished.Close() // the run is over
			}
		})
	}
	if l.Mode == Watches {
		everyTurn(ctx, Period, 0, writeValues)
	}
	<-ctx.Done()
	return nil
}

// beginRequest sends one request of l.Mode, as far as the client ever gets.
func (l Load) beginRequest(ctx context.Context, keys []string) (io.Closer, error) {
	if l.Mode == Heads {
		_, address, _ := strings.Cut(l.Endpoints[0], "://")
		connection, err := network.Dial(ctx, address)
		if err == nil && l.TLS == nil { // with TLS, already the handshake stalls
			_, _ = io.WriteString(connection, "GET /v1/kv HTTP/1.1\r\n") // an error means a refusal
		}
		return connection, err
	}
	method, path, body := l.stalledRequest(ctx, keys)
	reply, err := l.send(ctx, l.newTransport(), method, l.Endpoints[0]+path, body)
	if err != nil {
		return nil, err
	}
	return reply.Body, nil
}

// stalledRequest returns the request of l.Mode for the keys.
func (l Load) stalledRequest(ctx context.Context, keys []string) (method, path string, body io.Reader) {
	var gets []string
	for _, key := range keys {
		gets = append(gets, operationText("get", key))
	}
	switch l.Mode {
	case Listings:
		return http.MethodGet, "/v1/kv?prefix=" + url.QueryEscape(unreadPrefix), nil
	case Watches:
		return http.MethodGet, "/v1/watch?prefix=" + url.QueryEscape(unreadPrefix), nil
	case Batches:
		return http.MethodPost, "/v1/batch", strings.NewReader(strings.Join(gets, "\n"))
	case Transactions:
		operations := append(gets, operationText("delete", l.keyIn(0, greedyPrefix+"absent")))
		return http.MethodPost, "/v1/txn", strings.NewReader(`{"then":[` + strings.Join(operations, ",") + `]}`)
	case Uploads:
		endless, never := io.Pipe()
		context.AfterFunc(ctx, func() { never.CloseWithError(ctx.Err()) })
		return http.MethodPut, "/v1/kv/" + client.EscapeKey(keys[0]), io.MultiReader(strings.NewReader("x"), endless)
	}
	return http.MethodGet, "/v1/kv/" + client.EscapeKey(keys[0]), nil
}

// operationText returns an operation of a batch or transaction in JSON.
func operationText(op, key string) string {
	text, _ := json.Marshal(map[string]string{"op": op, "key": key}) // strings can always be encoded
	return string(text)
}
