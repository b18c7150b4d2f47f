package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/linearizability/transactions"
)

// runTransactions checks a history of transactions. Like run, it returns both the verdict and an
// error if only writing the results fails.
func (c *check) runTransactions(in io.Reader, jepsenJSON bool, stdout io.Writer) (linearizability.Verdict, error) {
	if c.Commits != "" || c.Model != "" {
		return "", cli.Usagef("%s is a history of transactions: --commits and --model do not apply to it", c.File)
	}
	read := transactions.ReadHistory
	if c.edn() {
		read = transactions.ReadEDN
	} else if jepsenJSON {
		read = transactions.ReadJepsenJSON
	}
	history, err := read(in)
	if err != nil {
		return "", fmt.Errorf("%s: %w", c.File, err)
	}
	report := transactions.Check(history)
	err = report.WriteSummary(stdout, history)
	if c.Report != "" {
		err = errors.Join(err, c.reportTransactions(history, report))
	}
	switch report.Verdict {
	case transactions.StrictlySerializable:
		return linearizability.Linearizable, err
	case transactions.Violation:
		return linearizability.Violation, err
	}
	return linearizability.Undecided, err
}

func (c *check) reportTransactions(h transactions.History, r transactions.Report) error {
	if err := emptyReportDirectory(c.Report); err != nil {
		return err
	}
	return transactions.WriteReport(c.Report, h, r)
}
