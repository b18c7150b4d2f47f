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

// Propose has two paths, so that metrics can tell its uses apart. The body is a log entry with one
// command. The query "waits" stands for kv.WaitForLocks.
const (
	pathTransaction  = "/v1/shard/transaction"
	pathDeletePrefix = "/v1/shard/delete-prefix"
	maxProposalBytes = 2*wire.MaxTransactionBytes + 1<<20
)

type proposeReply struct {
	kv.Applied
	LastKey []byte `json:",omitempty"` // of the result: a JSON string cannot hold all bytes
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

// resultsFit reports whether the results of another node can be matched with the command.
func resultsFit(c *store.Command, results *store.TransactionResult) bool {
	t := c.Transaction
	if c.Kind == store.CommandFinish {
		return results != nil && len(results.Finished) == len(t.Keys)
	}
	return results == nil || t != nil && len(results.Then) <= len(t.Then) && len(results.Else) <= len(t.Else)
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

// decodeProposal accepts only what every state machine can decode: a bad log entry would stop all
// replicas. Other kinds of commands have calls with checks of their own.
func decodeProposal(body []byte) (store.Command, error) {
	entry, err := store.DecodeEntry(body)
	if err != nil || len(entry.Commands) != 1 {
		return store.Command{}, wire.Invalid("the body is no log entry with one command: %v", err)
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
