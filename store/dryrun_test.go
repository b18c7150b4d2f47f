package store

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// If DryRun returns a result, the state machine must give the same one and change nothing. It must
// do so for all puts, deletes and registrations without an idempotency key that change nothing.
func TestDryRun(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m, commands := New(), DrawCommands(t)
		do(t, m, 0, Command{Kind: CommandInit, Identity: new(GenIdentity.Draw(t, "identity"))})
		for range 40 {
			c := commands.Draw(t, "command")
			before := m.View()
			want, none := before.DryRun(&c)
			got := mustApply(t, m, Entry{Commands: []Command{c}})[0]
			after := m.View()
			changed := before.Digest() != after.Digest() || !sameTable(before, after) ||
				before.Revision() != after.Revision()
			if none && (!reflect.DeepEqual(got, want) || changed) {
				t.Fatalf("%+v: the view said %+v, the machine %+v; changed: %v", c, want, got, changed)
			}
			write := c.Kind == CommandPut || c.Kind == CommandDelete || c.Kind == CommandRegisterShard
			if !none && write && !c.IsRepeatable() && !changed && got.Code != Locked {
				t.Fatalf("%+v changed nothing (%+v), which the view did not foresee", c, got)
			}
		}
	})
}

func sameTable(a, b *View) bool {
	x, _ := a.Table()
	y, _ := b.Table()
	return x.Version == y.Version
}
