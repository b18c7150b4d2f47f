package rpc

import (
	"context"
	"errors"
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// Propose uses two paths, so that the metrics can distinguish transactions from deletes by prefix.
// The body is a log entry with one command. The query parameter "waits" selects kv.WaitForLocks.
const (
	pathTransaction  = "/v1/shard/transaction"
	pathDeletePrefix = "/v1/shard/delete-prefix"
	maxProposalBytes = 2*wire.MaxTransactionBytes + 1<<20
)

type proposeReply struct {
	kv.Applied
	LastKey []byte `json:",omitempty"` // Result.LastKey as bytes, because a JSON string cannot hold arbitrary bytes
}

func (c replicaClient) Propose(ctx context.Context, command store.Command, locks kv.LockPolicy) (kv.Applied, error) {
	path := pathTransaction
	if command.Kind == store.CommandDeletePrefix {
		path = pathDeletePrefix
	}
	if locks == kv.WaitForLocks {
		path += "?waits"
	}
	body := store.AppendEntry(nil, store.Entry{Commands: []store.Command{command}})
	reply, err := callJSON[proposeReply](ctx, c.endpoint, http.MethodPost, path, body)
	if err != nil {
		return kv.Applied{}, err
	}
	if !resultsFit(&command, reply.Result.Transaction) {
		return kv.Applied{}, c.lost(errors.New("its results do not fit the transaction"))
	}
	reply.Result.LastKey = string(reply.LastKey)
	return reply.Applied, nil
}

// resultsFit reports whether the number of results that another node has returned is consistent
// with the command.
func resultsFit(c *store.Command, results *store.TransactionResult) bool {
	t := c.Transaction
	if c.Kind == store.CommandFinish {
		return results != nil && len(results.Finished) == len(t.Keys)
	}
	return results == nil || (t != nil && len(results.Then) <= len(t.Then) && len(results.Else) <= len(t.Else))
}

func (s *replicaServer) proposeRoutes() {
	s.handle(http.MethodPost, pathTransaction, "transaction", s.servePropose)
	s.handle(http.MethodPost, pathInspect, "transaction", s.serveInspect)
	s.handle(http.MethodPost, pathDeletePrefix, "delete-prefix", s.servePropose)
}

func (s *replicaServer) servePropose(w http.ResponseWriter, req *http.Request) error {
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
	ctx, cancel := s.bounded(req)
	defer cancel()
	applied, err := s.replica.Propose(ctx, command, kv.LockPolicy(req.URL.Query().Has("waits")))
	return httpio.ReplyJSON(w, proposeReply{applied, []byte(applied.Result.LastKey)}, err)
}

// decodeProposal decodes a step of a transaction, a tick or a delete by prefix. It accepts only
// what every state machine can decode, because a bad log entry would stop all replicas. Other kinds
// of commands have their own calls, with their own checks.
func decodeProposal(body []byte) (store.Command, error) {
	entry, err := store.DecodeEntry(body)
	if err != nil || len(entry.Commands) != 1 {
		return store.Command{}, wire.Invalid("the body is not a log entry with one command: %v", err)
	}
	c := entry.Commands[0]
	switch d := c.Deletion; {
	case d == nil && c.Transaction == nil && c.Kind != store.CommandTick:
		return c, wire.Invalid("command %d is neither a step of a transaction nor a delete by prefix", c.Kind)
	case d != nil && max(len(d.Prefix), len(d.Above)) > wire.MaxKeyBytes:
		return c, wire.Invalid("a prefix has at most %d bytes", wire.MaxKeyBytes)
	}
	return c, nil
}
