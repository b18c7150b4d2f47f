package commitlog

import (
	"fmt"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/store"
)

// addCommits adds the puts and deletes of a step.
func (r *Replay) addCommits(step *Step) error {
	for i, c := range step.Commands {
		result := step.Results[i]
		if c.Kind == store.CommandRestore {
			asPut(&c, &result)
		}
		if c.Kind != store.CommandPut && c.Kind != store.CommandDelete {
			continue
		}
		commit := lin.Commit{
			Shard:    uint32(r.Shard),
			Index:    step.Index,
			Position: i,
			Epoch:    uint64(result.Epoch),
			Kind:     kind(&c),
			Key:      string(c.Key),
			Input:    lin.Input{Value: string(c.Value), Revision: uint64(c.Revision), IdempotencyKey: nameOf(&c)},
			Output:   output(&c, result),
			Replayed: result.Replayed,
		}
		if err := commit.Validate(); err != nil {
			return fmt.Errorf("command %d: %w", i, err)
		}
		r.Commits = append(r.Commits, commit)
	}
	return nil
}

// nameOf returns the idempotency key of a write in a history. A write id counts as an idempotency
// key.
func nameOf(c *store.Command) string {
	if c.WriteID.IsZero() {
		return c.IdempotencyKey
	}
	return c.WriteID.String()
}

// asPut converts a restore command and its result into a put. A restore may be repeated, so the put
// gets an idempotency key, like any other write that may be repeated.
func asPut(c *store.Command, r *store.Result) {
	c.Kind, c.Revision, c.IdempotencyKey = store.CommandPut, 0, lin.RestoreKey
	if r.Code == store.OK {
		r.Code, r.Replayed = store.Created, true
	}
}

func kind(c *store.Command) lin.Kind {
	switch {
	case c.Kind == store.CommandDelete:
		return lin.Delete
	case c.Condition == store.IfAbsent:
		return lin.Create
	case c.Condition == store.IfPresent:
		return lin.Update
	case c.Condition == store.IfRevision:
		return lin.CAS
	}
	return lin.Put
}

// output converts a result of the state machine for the history. The Result stays empty for
// refusals that say nothing about the key's state, such as a wrong owner, a lack of memory for its
// result, or a write id or idempotency key that was used for a different request.
func output(c *store.Command, r store.Result) lin.Output {
	o := lin.Output{Revision: uint64(r.Revision)}
	switch r.Code {
	case store.Created, store.Replaced, store.Deleted:
		o.Result = lin.OK
	case store.NotFound:
		o.Result = lin.Absent
	case store.PreconditionFailed:
		o.Result = lin.PreconditionFailed
		if c.Kind == store.CommandDelete && c.Condition == store.IfPresent {
			// In a history, this command is an unconditional delete.
			o.Result = lin.Absent
		}
	}
	return o
}
