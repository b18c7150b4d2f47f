package store

import "testing"

// TestFirstSettingsDoNotUndoAChange: a leader that has not applied its log proposes them again.
func TestFirstSettingsDoNotUndoAChange(t *testing.T) {
	m := started(t, identity(LastByte))
	first := Command{Kind: CommandInitSettings, Settings: &SettingsChange{Replicas: new(uint32(5))}}
	for _, step := range []struct {
		command Command
		want    Settings
	}{
		{first, Settings{Replicas: 5, AutoSplit: true}},
		{
			Command{Kind: CommandChangeSettings, Settings: &SettingsChange{LeaderZone: new("a")}},
			Settings{Replicas: 5, LeaderZone: "a", AutoSplit: true},
		},
		{
			Command{Kind: CommandChangeSettings, Settings: &SettingsChange{Replicas: new(uint32(3))}},
			Settings{Replicas: 3, LeaderZone: "a", AutoSplit: true},
		},
		{first, Settings{Replicas: 3, LeaderZone: "a", AutoSplit: true}},
	} {
		do(t, m, 0, step.command)
		m = restored(t, snapshotOf(t, m.View()))
		if table, _ := m.View().Table(); table.Settings != step.want {
			t.Fatalf("got %+v, want %+v", table.Settings, step.want)
		}
	}
}
