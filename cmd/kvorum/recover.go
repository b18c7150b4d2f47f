package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/replica/recovery"
)

type recoverCmd struct {
	Directories []string `arg:"" name:"dir" type:"arguments" help:"The data directories of all nodes that are left."`
	Output      string   `required:"" placeholder:"FILE" help:"The backup to write; - is standard output."`
	Force       bool     `help:"Replace FILE if it exists."`
}

// Help is shown by 'kvorum recover --help'.
func (*recoverCmd) Help() string {
	return `Use it when a majority of a shard's replicas is lost for good. Stop all nodes first. The directories are
not changed. The command says what may be lost. If shards are missing, it writes a partial backup and exits with 1.

    kvorum recover --output backup.json /var/lib/kvorum
    kvorum restore backup.json     # into a new cluster with the old secret

The lost nodes must not start again. All steps are in docs/majority-lost.md.`
}

// Run makes a backup from data directories.
func (c *recoverCmd) Run(p *program) error {
	file := backupFile{c.Output, c.Force}
	if err := errors.Join(file.check(), c.checkOutputIsOutside()); err != nil {
		return err
	}
	var backup *recovery.Backup
	if err := file.write(p, func(to io.Writer) (err error) {
		if backup, err = recovery.Read(p.ctx, c.Directories, recoveryProgress{p.stderr}); err != nil {
			return err
		}
		return backup.Write(p.ctx, to)
	}); err != nil {
		return err
	}
	header, report := &backup.Header, file.report(p)
	fmt.Fprintf(report, "%s and %s of cluster %s recovered\n",
		counted(header.Keys, "key"), counted(uint64(len(header.Tokens)), "access token"), header.Cluster)
	fmt.Fprintf(report, "The last log entry is of %s. The cluster had --slot-function %s.\n",
		header.Time.Format(time.RFC3339), header.SlotFunction)
	describeLoss(report, header)
	switch {
	case header.Loss.IsPartial():
		return errors.New(
			"the backup was written, but it is partial: name more directories, or use 'kvorum restore --partial'")
	case len(header.Loss.StaleShards) == 0:
		fmt.Fprintln(report, "A majority of each shard was read: no acknowledged write is lost.")
	}
	return nil
}

// checkOutputIsOutside refuses to write into one of the data directories.
func (c *recoverCmd) checkOutputIsOutside() error {
	if c.Output == "-" {
		return nil
	}
	parent, err := filepath.Abs(filepath.Dir(c.Output))
	if err == nil {
		parent, err = filepath.EvalSymlinks(parent)
	}
	for last := ""; err == nil && parent != last; last, parent = parent, filepath.Dir(parent) {
		above, _ := os.Stat(parent) // after an error, SameFile returns false
		for _, directory := range c.Directories {
			if data, _ := os.Stat(directory); os.SameFile(above, data) {
				return cli.Usagef(
					"--output is inside the data directory %s, which must not change: name a file outside it",
					directory)
			}
		}
	}
	return err
}

type recoveryProgress struct{ out io.Writer }

// Reading implements recovery.Observer.
func (r recoveryProgress) Reading(directory string) { fmt.Fprintln(r.out, "reading", directory) }

// Damaged implements recovery.Observer.
func (r recoveryProgress) Damaged(err error) { fmt.Fprintln(r.out, "kvorum: damaged replica:", err) }

// describeLoss says what a backup lacks or may lack.
func describeLoss(out io.Writer, header *archive.Header) {
	loss := &header.Loss
	if loss.IsPartial() {
		fmt.Fprintf(out, "Missing: the keys of %s (in %d of 256 slots), with their parts of transactions.\n",
			diagnosis.ShardList(loss.MissingShards), len(loss.MissingSlots))
	}
	if len(loss.StaleShards) > 0 {
		fmt.Fprintf(out, "Stale: %s. The latest acknowledged writes, and parts of transactions, may be lost there.\n",
			diagnosis.ShardList(loss.StaleShards))
	}
	if header.TokensOmitted {
		fmt.Fprintln(out, "Missing: the access tokens. Take the backup with a token to include them.")
	} else if len(header.Tokens) > 0 && slices.Contains(slices.Concat(loss.MissingShards, loss.StaleShards), 0) {
		fmt.Fprintln(out, "Stale: the access tokens. Check 'kvorum token list' after the restore.")
	}
	for _, key := range loss.UncertainKeys {
		fmt.Fprintf(out, "Uncertain key: %q. Its last change may not have been committed.\n", key)
	}
	for _, keys := range loss.UncertainTransactions {
		fmt.Fprintf(out, "Uncertain transaction: %s. It may be applied in part.\n",
			strings.Trim(fmt.Sprintf("%q", keys), "[]"))
	}
}
