package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// pathInspect takes a log entry with one store.CommandPrepare, which is never proposed. The query
// parameter "since" is optional.
const pathInspect = "/v1/shard/inspect"

func (c replicaClient) Inspect(
	ctx context.Context, part *store.Transaction, since *store.Revision,
) (kv.Inspected, error) {
	path := pathInspect
	if since != nil {
		path += fmt.Sprint("?since=", uint64(*since))
	}
	command := store.Command{Kind: store.CommandPrepare, Transaction: part}
	body := store.AppendEntry(nil, store.Entry{Commands: []store.Command{command}})
	found, err := callJSON[kv.Inspected](ctx, c.endpoint, http.MethodPost, path, body)
	if err == nil && !resultsFit(&command, found.Result.Transaction) {
		return kv.Inspected{}, c.lost(errors.New("its results do not fit the transaction"))
	}
	return found, err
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
	found, err := s.replica.Inspect(ctx, command.Transaction, since)
	return httpio.ReplyJSON(w, found, err)
}
