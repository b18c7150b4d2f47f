package httpapi

import (
	"cmp"
	"io"
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/archive"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/backup"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/symptoms"
	"github.com/kvorum/kvorum/store"
)

type backupHandlers struct {
	coordinator *backup.Coordinator
	auth        *auth.Authorizer
	budget      *budget.Budget
	bodies      jsonBodies
	symptoms    *symptoms.Recorder
}

func (h backupHandlers) backup(w http.ResponseWriter, req *http.Request) error {
	query, err := httpio.ParseQuery(req.URL.RawQuery, "a backup", "partial")
	if err != nil {
		return err
	}
	partial, err := httpio.ParseBool(query, "partial")
	if err != nil {
		return err
	}
	err = h.send(w, req, partial)
	// A partial backup is for emergencies, and must not count as a good backup.
	if req.Method != http.MethodHead && !partial {
		h.symptoms.NoteBackup(err)
	}
	return err
}

func (h backupHandlers) send(w http.ResponseWriter, req *http.Request, partial bool) error {
	held := h.budget.Holder()
	defer held.Close()
	if err := httpio.TakeMemory(held, archive.WriterBytes); err != nil {
		return err
	}
	taken, err := h.coordinator.Open(req.Context(), partial)
	if err != nil {
		return err
	}
	defer taken.Close()
	header := w.Header()
	header["Content-Type"] = []string{httpio.ContentTypeNDJSON}
	header[wire.HeaderOutcome] = []string{string(wire.Applied)}
	if req.Method == http.MethodHead {
		return nil
	}
	var incomplete error
	err = httpio.SendBody(w, -1, func(out io.Writer) error {
		incomplete = taken.WriteArchive(out, h.auth.MaySeeTokens(req.Context()))
		return nil // the last line of the archive tells the client
	})
	if err = cmp.Or(incomplete, err); err != nil {
		return afterReplyBegan{err}
	}
	return nil
}

func (h backupHandlers) prepareRestore(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a restore"); err != nil {
		return err
	}
	var request wire.RestoreRequest
	if err := h.bodies.read(w, req, &request); err != nil {
		return err
	}
	if err := h.coordinator.PrepareRestore(req.Context(), store.Revision(request.BaseRevision)); err != nil {
		return err
	}
	return httpio.WriteJSON(w, request)
}
