package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/wire"
)

// keyCount counts the keys of a backup. Those that expire may be gone soon.
type keyCount struct{ lasting, expiring uint64 }

func (n *keyCount) count(entry wire.Entry) {
	if entry.TTL > 0 || !entry.ExpiresAt.IsZero() {
		n.expiring++
	} else {
		n.lasting++
	}
}

// checkUndisturbed returns an error if a client has written to the cluster since the restore began.
// The servers refuse to restore a key into a slot that a client wrote to, but no key may have been
// left for that slot.
func (j *restoreJob) checkUndisturbed(p *program) error {
	var disturbed error
	err := j.kv.Backup(p.ctx, func(in io.Reader) error {
		now, err := archive.NewReader(in)
		// each write of a client gets a revision above slotRevision, and so does the end of a key
		if err != nil || now.Header.Keys == j.keys.lasting+j.keys.expiring && now.Header.HighestRevision == j.slotRevision {
			return err
		}
		disturbed, err = j.findWrites(p, now)
		return err
	})
	if err != nil {
		return fmt.Errorf("all keys are stored, but it is unknown whether a client wrote meanwhile; run the same command again to find out: %w", err)
	}
	return disturbed
}

// findWrites reads all keys of the cluster and tells which ones clients have written. If the backup
// has keys that expire, nothing may be wrong.
func (j *restoreJob) findWrites(p *program, now *archive.Reader) (found, err error) {
	var written []string // the first few
	count, present := 0, keyCount{}
	if err := readEntries(p, now, "looking for other writes", "keys checked", -1, func(entry wire.Entry) {
		if present.count(entry); entry.Revision <= j.slotRevision {
			return
		}
		if count++; count <= 3 {
			written = append(written, printable(string(entry.Key), isTerminal(p.stderr)))
		}
	}); err != nil {
		return nil, err
	}
	if count == 0 && j.keys.expiring > 0 && present.lasting == j.keys.lasting {
		return nil, nil
	}
	if count > len(written) {
		written = append(written, fmt.Sprintf("%d more", count-len(written)))
	}
	description := "keys were deleted"
	if count > 0 {
		description = "written: " + strings.Join(written, ", ")
	}
	return fmt.Errorf("a client wrote to the cluster during the restore (%s); it has %s, and the backup %d: restore into a new cluster",
		description, counted(now.Header.Keys, "key"), j.keys.lasting+j.keys.expiring), nil
}
