package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// pathInspect takes a log entry with one store.CommandPrepare, which is never proposed. The query
// parameter "since" is optional. The reply is an inspectHeader as JSON, followed directly by the
// values. So the sender copies no value, and the receiver can reserve memory before it reads them.
const pathInspect = "/v1/shard/inspect"

type inspectHeader struct {
	kv.Inspected          // without the values of its rows
	ValueSizes   []uint32 // in bytes, in the order of Inspected.Rows
}

func (c replicaClient) Inspect(
	ctx context.Context, part *store.Transaction, since *store.Revision, reserve kv.Reserve,
) (kv.Inspected, error) {
	at := url.URL{Path: pathInspect}
	if since != nil {
		at.RawQuery = fmt.Sprint("since=", uint64(*since))
	}
	command := store.Command{Kind: store.CommandPrepare, Transaction: part}
	entry := store.AppendEntry(nil, store.Entry{Commands: []store.Command{command}})
	body, err := c.openFrames(ctx, call{method: http.MethodPost, url: at, body: [][]byte{entry}})
	if err != nil {
		return kv.Inspected{}, err
	}
	defer body.Close()
	var header inspectHeader
	text := json.NewDecoder(io.LimitReader(body, maxReplyBytes))
	if err := text.Decode(&header); err != nil {
		return kv.Inspected{}, c.lost(err)
	}
	rows := header.Rows()
	if !resultsFit(&command, header.Result.Transaction) || len(rows) != len(header.ValueSizes) {
		return kv.Inspected{}, c.lost(errors.New("its results do not fit the transaction"))
	}
	var valueBytes int64
	for _, size := range header.ValueSizes {
		valueBytes += int64(size)
	}
	if err := reserve(valueBytes); err != nil {
		return kv.Inspected{}, err
	}
	values := io.MultiReader(text.Buffered(), body)
	for i, row := range rows {
		row.Value = make([]byte, header.ValueSizes[i])
		if _, err := io.ReadFull(values, row.Value); err != nil {
			return kv.Inspected{}, c.lost(err)
		}
	}
	return header.Inspected, nil
}

func (s *replicaServer) serveInspect(w http.ResponseWriter, req *http.Request) error {
	var since *store.Revision
	if query := req.URL.Query(); query.Has("since") {
		revision, err := strconv.ParseUint(query.Get("since"), 10, 64)
		if err != nil {
			return wire.Invalid("since is not a revision: %v", err)
		}
		since = new(store.Revision(revision))
	}
	held := s.cfg.Budget.Holder()
	defer held.Close()
	body, err := httpio.ReadValue(w, req, maxProposalBytes, held)
	if err != nil {
		return err
	}
	command, err := decodeProposal(body)
	if err != nil {
		return err
	}
	if command.Kind != store.CommandPrepare {
		return wire.Invalid("command %d cannot be inspected", command.Kind)
	}
	ctx, cancel := s.bounded(req)
	defer cancel()
	found, err := s.replica.Inspect(ctx, command.Transaction, since, httpio.Reserver(held))
	if err != nil {
		return err
	}
	return writeInspected(w, found)
}

// writeInspected sends the reply of pathInspect. It removes the values from the rows of found.
func writeInspected(w http.ResponseWriter, found kv.Inspected) error {
	header := inspectHeader{Inspected: found}
	var values net.Buffers
	var size int64
	for _, row := range found.Rows() {
		header.ValueSizes = append(header.ValueSizes, uint32(len(row.Value)))
		size += int64(len(row.Value))
		values, row.Value = append(values, row.Value), nil
	}
	text, err := json.Marshal(header)
	if err != nil {
		return err
	}
	pieces := append(net.Buffers{text}, values...)
	size += int64(len(text))
	w.Header().Set("Content-Type", contentTypeFrames)
	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	// an error means that the other node has disconnected
	_ = httpio.SendBody(w, size, func(out io.Writer) error {
		_, err := pieces.WriteTo(out)
		return err
	})
	return nil
}
