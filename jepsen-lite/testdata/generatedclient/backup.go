package main

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"strings"

	"generatedclient/kvorum"
)

// restore restores a key into the cluster, which must still be empty.
func (d *driver) restore() {
	d.initAgain()
	const at = 1000
	d.prepare(0, want{status: 400, code: kvorum.ProblemCodeInvalidRequest})
	d.prepare(at, want{status: 200})
	old := kvorum.BatchOperation{
		Op:           kvorum.Restore,
		Key:          to("restored:a"),
		Value:        to("old"),
		Revision:     to(7),
		BaseRevision: to(at),
	}
	results := d.batch(lines(old, old), kvorum.BatchParams{}, want{status: 200})
	if len(results) != 2 || results[0].Status != 201 || results[1].Status != 200 {
		d.same("batch", "other results of a restore", "201 and 200")
	}
}

// initAgain repeats the creation of the cluster.
func (d *driver) initAgain() {
	r, err := d.c.InitClusterWithResponse(d.ctx, &kvorum.InitClusterParams{})
	d.got("initCluster", r, err, want{
		status: 200,
		check:  func() error { return strict(r.Body, new(kvorum.InitReply)) },
	})
	r, err = d.c.InitClusterWithResponse(d.ctx, &kvorum.InitClusterParams{}, withQuery("shards=1"))
	d.got("initCluster", r, err, want{status: 400, code: kvorum.ProblemCodeInvalidRequest})
}

func withQuery(query string) kvorum.RequestEditorFn {
	return func(_ context.Context, request *http.Request) error {
		request.URL.RawQuery = query
		return nil
	}
}

func (d *driver) prepare(baseRevision int, w want) {
	r, err := d.c.PrepareRestoreWithResponse(d.ctx, &kvorum.PrepareRestoreParams{}, kvorum.RestoreRequest{
		BaseRevision: baseRevision,
	})
	d.got("prepareRestore", r, err, w)
}

// backup takes a backup of the keys that the other parts have written.
func (d *driver) backup() {
	d.prepare(2000, want{status: 409, code: kvorum.ProblemCodeConflict})
	bad, err := d.c.GetBackupWithResponse(d.ctx, &kvorum.GetBackupParams{}, withQuery("partial=perhaps"))
	d.got("getBackup", bad, err, want{status: 400, code: kvorum.ProblemCodeInvalidRequest})
	h, err := d.c.HeadBackupWithResponse(d.ctx)
	d.got("headBackup", h, err, want{status: 200})
	r, err := d.c.GetBackupWithResponse(d.ctx, &kvorum.GetBackupParams{})
	d.got("getBackup", r, err, want{status: 200, check: func() error {
		lines := bytes.Split(bytes.TrimSuffix(r.Body, []byte("\n")), []byte("\n"))
		var header kvorum.BackupHeader
		var end kvorum.BackupEnd
		err := errors.Join(strict(lines[0], &header), strict(lines[len(lines)-1], &end),
			equal("the number of keys", header.Keys, len(lines)-2),
			equal("the end", end.Complete && end.Count == header.Keys && end.Sha256 != nil, true))
		for _, line := range lines[1 : len(lines)-1] {
			err = errors.Join(err, strict(line, new(kvorum.Entry)))
		}
		return errors.Join(err, equal("the restored key",
			strings.Contains(string(r.Body), `{"key":"restored:a","value":"old","revision":7}`), true))
	}})
}
