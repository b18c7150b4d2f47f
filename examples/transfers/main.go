// Command transfers moves money between accounts. Start 'kvorum dev', then:
//
//	go run ./examples/transfers deposit alice 100
//	go run ./examples/transfers move alice bob 30
//	go run ./examples/transfers show alice bob       # prints alice 70 and bob 30
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/examples/internal/connect"
)

var (
	errUsage     = errors.New("usage: transfers deposit NAME AMOUNT | move FROM TO AMOUNT | show NAMES")
	errTooLittle = errors.New("there is not enough money in the account")
)

func account(name string) string { return "account:" + name }

// balances reads several accounts as they were at one moment.
func balances(ctx context.Context, c *client.Client, names []string) ([]int64, error) {
	var read client.Transaction
	for _, name := range names {
		read.Then = append(read.Then, client.OpGet(account(name)))
	}
	reply, err := c.Transact(ctx, read)
	if err != nil {
		return nil, err
	}
	all := make([]int64, len(names))
	for i, result := range reply.Results {
		all[i], err = result.Sum()
		if err != nil && !errors.Is(err, client.ErrNotFound) { // an account is absent until somebody pays in
			return nil, err
		}
	}
	return all, nil
}

// move takes money from one account and puts it into another one, or changes nothing. Many
// processes may do so at the same time: no account ever has less than 0, and nobody sees the money
// in both accounts or in none.
func move(ctx context.Context, c *client.Client, from, to string, amount int64) error {
	reply, err := c.Transact(ctx, client.Transaction{
		If: []client.Comparison{client.NumberAbove(account(from), amount-1)},
		Then: []client.Op{
			client.OpIncrement(account(from), -amount),
			client.OpIncrement(account(to), amount),
		},
	})
	if err == nil && !reply.Succeeded {
		return errTooLittle
	}
	return err
}

func main() { connect.Main(run) }

func run(ctx context.Context, c *client.Client, args []string, out io.Writer) error {
	if len(args) > 1 && args[0] == "show" {
		return show(ctx, c, args[1:], out)
	}
	if len(args) < 3 {
		return errUsage
	}
	amount, err := strconv.ParseInt(args[len(args)-1], 10, 64)
	switch {
	case err != nil || amount <= 0:
		return errors.New("the amount must be a whole number above 0")
	case args[0] == "deposit" && len(args) == 3:
		_, _, err = c.Increment(ctx, account(args[1]), amount)
		return err
	case args[0] == "move" && len(args) == 4 && args[1] != args[2]:
		return move(ctx, c, args[1], args[2], amount)
	}
	return errUsage
}

func show(ctx context.Context, c *client.Client, names []string, out io.Writer) error {
	all, err := balances(ctx, c, names)
	for i := range all {
		if _, err := fmt.Fprintf(out, "%s %d\n", names[i], all[i]); err != nil {
			return err
		}
	}
	return err
}
