package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/cli"
)

type txnCmd struct {
	File       string `arg:"" optional:"" help:"File with the transaction as JSON; - or nothing: standard input."`
	repeating  `embed:""`
	connection `embed:""`
}

// Help is shown by 'kvorum txn --help'.
func (*txnCmd) Help() string {
	return `Executes several operations atomically, in any shards. If all comparisons hold it executes "then",
otherwise "else":

    {"compare":[{"key":"a","value":"1"}],"then":[{"op":"put","key":"b","value":"2"},{"op":"get","key":"c"}],
     "else":[{"op":"get","key":"a"}]}

A comparison has one of absent, present, revision, value, greater and less. Exit code 4: a comparison did not hold.`
}

// Run executes a transaction and prints its reply.
func (c *txnCmd) Run(p *program) error {
	text, err := c.read(p)
	if err != nil {
		return err
	}
	var transaction client.Transaction
	if err := json.Unmarshal(text, &transaction); err != nil {
		return cli.Usagef("the transaction is not understood: %v (see kvorum txn --help)", err)
	}
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	reply, err := kv.Transact(p.ctx, transaction, c.options(c.Attempts)...)
	if err != nil {
		return err
	}
	line, err := json.Marshal(reply)
	if err != nil {
		return err
	}
	if err := p.confirm("%s\n", line); err != nil {
		return err
	}
	if !reply.Succeeded {
		return fmt.Errorf("a comparison did not hold: %w", client.ErrPreconditionFailed)
	}
	return nil
}

func (c *txnCmd) read(p *program) ([]byte, error) {
	if c.File == "" || c.File == "-" {
		return io.ReadAll(io.LimitReader(p.input(), wire.MaxTransactionBytes+1))
	}
	return os.ReadFile(c.File)
}
