package trial

import (
	"context"
	"errors"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	lin "github.com/kvorum/kvorum/linearizability"
)

// unpausable is a node that can be killed and started, but not paused.
type unpausable struct{ nemesis.Node }

func (unpausable) ID() string                            { return "n2" }
func (unpausable) Kill(context.Context) (string, error)  { return "", nil }
func (unpausable) Start(context.Context) error           { return nil }
func (unpausable) Pause(context.Context) (string, error) { return "", errors.New("no") }

func TestViewerHasWhatWasReallyDoneToNodes(t *testing.T) {
	rec, ctx := NewRecorder(), t.Context()
	target := rec.target(&nemesis.Target{
		Leader: func(context.Context, int) (nemesis.Node, error) { return unpausable{}, nil },
	})
	leader, _ := target.Leader(ctx, 0)
	if _, err := leader.Pause(ctx); err == nil {
		t.Error("the error of the node is lost")
	}
	_, _ = leader.Kill(ctx)
	_ = leader.Start(ctx)
	got := rec.viewer.Periods()
	if len(got) != 1 || got[0].State != traceviewer.Down || got[0].Node != "n2" || got[0].To == traceviewer.Open {
		t.Errorf("%+v", got)
	}
}

func TestViewerHasLeadersAndFindingsAtTheirTimes(t *testing.T) {
	write := func(at int64, node string, term uint64) lin.Operation {
		return lin.Operation{
			Kind:    lin.Put,
			Outcome: lin.Applied,
			Return:  at,
			Node:    node,
			Receipt: &lin.Receipt{Term: term},
		}
	}
	r := &Result{Findings: []string{"at the end"}}
	r.addFindingAt(4, "", "earlier")
	run := r.viewer(Config{Nodes: 3}, lin.History{
		Operations: []lin.Operation{write(5, "n1", 2), write(3, "n1", 2), write(9, "n2", 3)},
	})
	if p := run.Periods; len(p) != 2 || p[0].From != 3 || p[0].To != 5 || p[1].Node != "n2" {
		t.Errorf("%+v", p)
	}
	if f := run.Failures; len(f) != 2 || f[0].At != 9 || f[1].At != 4 {
		t.Errorf("%+v", f)
	}
}
