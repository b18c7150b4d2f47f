package workload

import (
	"context"
	"fmt"
	"strconv"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// accounts returns the keys of the accounts, which are in different slots. Transfers move money
// between them, so the total never changes.
func accounts() []string {
	return []string{
		applicationPrefix + "account-a", applicationPrefix + "account-b", applicationPrefix + "account-c",
		applicationPrefix + "account-d",
	}
}

// lowestBalance is the overdraft limit. It is close to the initial balance of 0, so that transfers
// often compete for the last available money.
const lowestBalance int64 = -2

// drawTransfer generates a transfer that cannot take an account below lowestBalance, enforced by
// either a comparison or a bound on the increment. Whichever branch runs, its last operation
// increments counterKey.
func (p *application) drawTransfer(counterKey string) wire.TransactionRequest {
	all := accounts()
	order := p.random.Perm(len(all))
	debit := wire.BatchOperation{Op: "increment", Key: []byte(all[order[0]]), By: -1}
	credit := wire.BatchOperation{Op: "increment", Key: []byte(all[order[1]]), By: 1}
	count := wire.BatchOperation{Op: "increment", Key: []byte(counterKey), By: 1}
	if p.random.IntN(2) == 0 {
		debit.Min = new(lowestBalance)
		return wire.TransactionRequest{Then: []wire.BatchOperation{credit, debit, count}}
	}
	return wire.TransactionRequest{
		Compare: []wire.Comparison{{Key: debit.Key, Greater: new(lowestBalance)}},
		Then:    []wire.BatchOperation{debit, credit, count},
		Else:    []wire.BatchOperation{count},
	}
}

// transfer moves money between accounts. It also counts its transfers in a key, to check that each
// is executed exactly once.
func (p *application) transfer() {
	done := counter{key: fmt.Sprintf("%stransfers-%d", applicationPrefix, p.number)}
	for p.next() {
		reply, err := sendTransaction(context.Background(), p.client, p.drawTransfer(done.key))
		p.check(err)
		if outcome := client.OutcomeOf(err); outcome != wire.Applied {
			done.missed(outcome)
			continue
		}
		p.succeededIf(reply.Succeeded, Transferred)
		if len(reply.Results) == 0 {
			p.Broken(ExactlyOnce.errorf("a transfer has no results: %+v", reply))
		} else if err := done.shows(reply.Results[len(reply.Results)-1].Value); err != nil {
			p.Broken(ExactlyOnce.errorf("%v", err))
		}
	}
}

// audit reads all accounts in one transaction. They all begin at 0, so their sum must be 0.
func (p *application) audit() {
	for p.next() {
		var reads wire.TransactionRequest
		for _, key := range accounts() {
			reads.Then = append(reads.Then, wire.BatchOperation{Op: "get", Key: []byte(key)})
		}
		reply, err := sendTransaction(context.Background(), p.client, reads)
		p.check(err)
		if err != nil || reply.Replayed {
			continue
		}
		p.succeeded(Audited)
		sum := 0
		for _, o := range reply.Results {
			n, _ := strconv.Atoi(string(o.Value)) // an absent account counts as 0
			if int64(n) < lowestBalance {
				p.Broken(TransactionIsolation.errorf("an account has %d, but no transfer may leave less than %d",
					n, lowestBalance))
			}
			sum += n
		}
		if sum != 0 {
			p.Broken(TransactionAtomicity.errorf("the accounts have %d together after transfers among them, want 0: %v",
				sum, reply.Results))
		}
	}
}

// auditBackups checks that no backup has a part of a transfer without the rest.
func (p *application) auditBackups() {
	for p.sleep(2*p.Pause) && p.next() {
		_, items, ok := p.takeBackup(applicationPrefix + "account-")
		if sum := balanceOf(items); ok && sum != 0 {
			p.Broken(BackupContents.errorf("the accounts have %d together in a backup, want 0", sum))
		}
		p.succeededIf(ok, Audited)
	}
}

func balanceOf(accounts []client.Item) (sum int) {
	for _, item := range accounts {
		n, _ := strconv.Atoi(string(item.Value)) // only increments write the accounts, so the value is a number
		sum += n
	}
	return sum
}
