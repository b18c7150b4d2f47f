package shardrouter

import (
	"context"
	"net/http"
	"slices"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// servePrepareRestore makes all shards ready for the keys of a backup. It can be repeated.
func (r *Router) servePrepareRestore(w http.ResponseWriter, req *http.Request) error {
	if _, err := httpio.ParseQuery(req.URL.RawQuery, "a restore"); err != nil {
		return err
	}
	var request wire.RestoreRequest
	if err := r.readJSON(w, req, &request); err != nil {
		return err
	}
	if request.SlotRevision == 0 || request.SlotRevision > wire.MaxSlotRevision {
		return wire.Invalid("slot_revision is missing, or above %d: give one that is far above all revisions in the backup", uint64(wire.MaxSlotRevision))
	}
	if len(r.routing().table.Slots) == 0 {
		return errNoTable
	}
	ctx, cancel := context.WithTimeout(req.Context(), r.cfg.RequestTimeout)
	defer cancel()
	changed := false
	err := r.whileSplitting(ctx, func(shards []uint32) (bool, error) {
		before, err := r.surveyShards(ctx, shards, request)
		if err != nil || !before.hasAllSlots {
			return false, err
		}
		// Shards that are likely to refuse come first: then a cluster in use stays as it is.
		if _, err := r.prepareRestore(ctx, before.raised, request); err != nil {
			return false, err
		}
		for _, group := range [][]uint32{before.used, before.empty, before.resumed} {
			some, err := r.prepareRestore(ctx, group, request)
			if changed = changed || some; err != nil {
				return false, err
			}
		}
		after, err := r.surveyShards(ctx, shards, request) // a shard may have split meanwhile
		return after.hasAllSlots, err
	})
	if err != nil && changed {
		return wire.Errorf(wire.CodeUnknownOutcome, "only some shards may be prepared, which raises their revisions: %s", wire.AsError(err).Detail)
	}
	if err != nil {
		return err
	}
	return httpio.WriteJSON(w, request)
}

// shardSurvey is what a restore needs to know about shards.
type shardSurvey struct {
	raised      []uint32 // with a revision as high as that of the restore: they refuse
	used        []uint32 // others with keys or locks: they refuse, unless those go meanwhile
	empty       []uint32 // they refuse if clients have deleted the rows of this backup
	resumed     []uint32 // prepared for this backup, and not written to since
	hasAllSlots bool     // no other shard has slots; assumed if an older node does not tell
}

// surveyShards asks shards for their state after all acknowledged writes.
func (r *Router) surveyShards(ctx context.Context, shards []uint32, request wire.RestoreRequest) (survey shardSurvey, err error) {
	replies, keys := make([]replica.IndexReply, len(shards)), make([]uint64, len(shards))
	err = forAll(shards, func(i int, shard uint32) error {
		return r.read(ctx, shard, false, func(ctx context.Context, to target) (err error) {
			ctx, cancel := context.WithTimeout(ctx, r.cfg.ReadAttempt)
			defer cancel()
			if replies[i], err = r.indexAt(ctx, to); err != nil { // first: the status is no older then
				return err
			}
			status, err := r.statusOf(ctx, to)
			if err == nil {
				keys[i] = status.Keys
			}
			return err
		})
	})
	var slots []store.SlotSet
	for i, reply := range replies {
		switch {
		case store.Revision(request.SlotRevision).Continues(reply.Restoring):
			survey.resumed = append(survey.resumed, shards[i])
		case reply.HighestRevision >= request.SlotRevision:
			survey.raised = append(survey.raised, shards[i])
		case keys[i] > 0 || reply.HasLocks:
			survey.used = append(survey.used, shards[i])
		default:
			survey.empty = append(survey.empty, shards[i])
		}
		if reply.Slots != nil {
			slots = append(slots, *reply.Slots)
		}
	}
	survey.hasAllSlots = len(slots) < len(shards) || coversAllSlots(slots)
	return survey, err
}

// prepareRestore prepares shards. some says that one of them was prepared, or may have been.
func (r *Router) prepareRestore(ctx context.Context, shards []uint32, request wire.RestoreRequest) (some bool, err error) {
	prepared := make([]bool, len(shards))
	err = forAll(shards, func(i int, shard uint32) error {
		err := finalError(r.write(ctx, shard, func(ctx context.Context, to target) error {
			if to.local != nil {
				return to.local.PrepareRestore(ctx, request)
			}
			return r.ask(ctx, to, http.MethodPost, replica.PathPrepareRestore, request, nil)
		}))
		prepared[i] = err == nil || wire.AsError(err).Outcome() != wire.NotApplied
		return err
	})
	return slices.Contains(prepared, true), err
}
